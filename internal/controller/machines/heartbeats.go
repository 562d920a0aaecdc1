package machines

import (
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
)

// state is what the heartbeats say about a machine.
type state int

const (
	// unknown means that the controller has seen no recent heartbeat, or may have missed one.
	unknown state = iota
	alive
	// silent means that the controller has seen a heartbeat, and that the next one is overdue.
	silent
	// lost means that the machine has been silent for so long that Kubernetes has decided by itself.
	lost
)

func (s state) missing() bool { return s == silent || s == lost }

// heartbeat is the last renewal of a node's Lease.
type heartbeat struct {
	at                time.Time     // of its arrival; the clock of the machine does not count
	duration          time.Duration // of the Lease, 40 s by default
	version           string        // of the Lease
	delayAllowedUntil time.Time     // a missing heartbeat means nothing before this time
	marked            []types.UID   // the Pods that any replica has marked since then
	// listed means that the controller has only found the Lease, whose last renewal may be of any age.
	listed  bool
	silence Silence // the latest one that has ended
}

// requestTime is how long a kubelet may take for a renewal before the controller checks the machine.
const requestTime = 100 * time.Millisecond

// slowRequest is how late a heartbeat may be without leaving a [Silence]. With a slow or distant API
// server, many heartbeats are a little late, and each silence would excuse a crash of the app.
const slowRequest = 2 * time.Second

// due returns when the next heartbeat is overdue. A kubelet waits for a quarter of the duration, and
// up to 4 % more (KEP-589).
func (b heartbeat) due() time.Time { return b.at.Add(b.duration/4*104/100 + requestTime) }

// outdated reports whether Kubernetes has had the time to decide by itself.
func (b heartbeat) outdated(now time.Time) bool { return now.After(b.at.Add(2 * b.duration)) }

func (b heartbeat) state(now time.Time) state {
	switch {
	case b.duration == 0:
		return unknown
	case now.Before(b.due()) && !b.listed:
		return alive
	case now.Before(b.delayAllowedUntil), b.listed && now.Before(b.at.Add(b.duration)):
		return unknown
	case b.listed, b.outdated(now):
		return lost
	}
	return silent
}

// heartbeats has the last heartbeat of each machine, by the name of its Kubernetes node.
type heartbeats struct {
	mu   sync.Mutex
	last map[string]heartbeat
}

func (h *heartbeats) record(node string, b heartbeat) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.last == nil {
		h.last = map[string]heartbeat{}
	}
	before := h.last[node]
	b.silence = before.silence
	if before.state(b.at).missing() && b.at.After(before.due().Add(slowRequest)) {
		b.silence = Silence{before.at, b.at}
	}
	h.last[node] = b
}

func (h *heartbeats) forget(node string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.last, node)
}

// of returns the zero value for a machine without a heartbeat.
func (h *heartbeats) of(node string) heartbeat {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last[node]
}

// noteMark remembers a marked Pod until the next heartbeat.
func (h *heartbeats) noteMark(node string, pod types.UID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if b, ok := h.last[node]; ok && !slices.Contains(b.marked, pod) {
		b.marked = append(slices.Clip(b.marked), pod)
		h.last[node] = b
	}
}

// allowDelay gives all machines two more intervals for their next heartbeat. While the API server fails,
// no heartbeat arrives. Afterwards, a kubelet may still wait for a timeout, and then for a back-off.
func (h *heartbeats) allowDelay(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for node, b := range h.last {
		if b.state(now) != lost {
			b.delayAllowedUntil = now.Add(b.duration / 2)
			h.last[node] = b
		}
	}
}

// forgetAfter bounds the memory for Leases that were deleted between two watches.
const forgetAfter = 24 * time.Hour

// known returns the machines that are not lost.
func (h *heartbeats) known(now time.Time) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.last, func(_ string, b heartbeat) bool { return now.Sub(b.at) > forgetAfter })
	isLost := func(node string) bool { return h.last[node].state(now) == lost }
	return slices.DeleteFunc(slices.Collect(maps.Keys(h.last)), isLost)
}

// missing returns the machines that are silent or lost.
func (h *heartbeats) missing(now time.Time) sets.Set[string] {
	h.mu.Lock()
	defer h.mu.Unlock()
	nodes := sets.New[string]()
	for node, b := range h.last {
		if b.state(now).missing() {
			nodes.Insert(node)
		}
	}
	return nodes
}
