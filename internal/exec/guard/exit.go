//go:build unix

package guard

import (
	"syscall"
	"time"
)

// hookLag is how long after the kubelet's signal the sidecar may report that the Pod is being deleted.
const hookLag = 10 * time.Second

// exitRequests finds the signals that ask the guard to exit. The kubelet sends the stop signal of
// the image, which may be any signal, and which podlease does not know. So in a Pod that is being
// deleted, each signal counts.
type exitRequests struct {
	stopSignal syscall.Signal

	podEnds bool
	last    syscall.Signal // 0 before the first signal
	lastAt  time.Duration
	// byKubelet is the last signal while the Pod is being deleted, or just before; 0 if there is none.
	byKubelet syscall.Signal
}

func (e *exitRequests) note(now time.Duration, event Event) {
	switch {
	case event.Kind == Signalled:
		e.noteSignal(now, event.Signal)
	case event.Kind == Replied && event.Reply.Err == nil:
		e.noteReply(now, event.Reply)
	}
}

func (e *exitRequests) noteSignal(now time.Duration, sig syscall.Signal) {
	e.last, e.lastAt = sig, now
	if e.podEnds {
		e.byKubelet = sig
	}
}

func (e *exitRequests) noteReply(now time.Duration, a Reply) {
	switch e.podEnds = a.PodEnds; {
	case !e.podEnds:
		e.byKubelet = 0
	case now < e.lastAt+hookLag:
		e.byKubelet = e.last
	}
}

// asksToExit reports whether a signal asks a command to exit. That leaves out SIGHUP, after which
// many programs only read their settings again.
func (e *exitRequests) asksToExit(sig syscall.Signal) bool {
	return e.alwaysAsksToExit(sig) || sig == e.byKubelet && sig != 0 && sig != syscall.SIGHUP
}

// alwaysAsksToExit is asksToExit for a Pod that is not being deleted.
func (e *exitRequests) alwaysAsksToExit(sig syscall.Signal) bool {
	return sig == e.stopSignal || sig == syscall.SIGTERM || sig == syscall.SIGINT || sig == syscall.SIGQUIT
}
