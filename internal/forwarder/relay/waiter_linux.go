package relay

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// The relay is busy from busyWakes wake-ups within busyWindow on. There, both ways to wait cost the same.
	busyWakes  = 40
	busyWindow = 100 * time.Millisecond
	// longestHold bounds a wait that keeps the processor, because the garbage collector waits for its end.
	longestHold = 10 * time.Millisecond
)

// waiter waits for the events of an epoll instance. It avoids an ordinary system call: Go's monitor
// thread would take the processor away, and then poll every 20 µs, which costs more than the traffic.
//
// A quiet relay parks in Go's network poller, which lets the monitor sleep, but costs some time for each
// wake-up. A busy relay keeps its processor while it waits, and the monitor then wakes every 10 ms.
type waiter struct {
	epoll  int
	events [batch]unix.EpollEvent
	count  int // of the events
	err    error

	wakes   int // since the window's start
	window  time.Time
	wasBusy bool // in the window before

	file      *os.File // a copy of epoll in Go's network poller; nil while the relay is busy
	conn      syscall.RawConn
	deadline  time.Time
	hasEvents func(uintptr) bool // a field, so that a wait allocates nothing
}

func newWaiter(epoll int) *waiter {
	w := &waiter{epoll: epoll}
	w.hasEvents = func(uintptr) bool {
		w.poll(0)
		return w.count > 0 || w.err != nil
	}
	return w
}

// wait returns the next events. They are valid until the next call. It may return early without any.
func (w *waiter) wait(limit time.Duration) ([]unix.EpollEvent, error) {
	now := time.Now()
	limit = max(limit, 0) + time.Millisecond
	if w.busy(now) || !w.park(now, limit) {
		w.leaveNetworkPoller()
		w.poll(min(limit, longestHold))
	}
	if w.count > 0 {
		w.wakes++
	}
	return w.events[:w.count], w.err
}

func (w *waiter) busy(now time.Time) bool {
	if now.Sub(w.window) >= busyWindow {
		w.wasBusy, w.wakes, w.window = w.wakes >= busyWakes, 0, now
	}
	return w.wasBusy || w.wakes >= busyWakes
}

// poll reads the events, and keeps the processor meanwhile.
//
//nolint:gosec // package unix has no raw wrapper
func (w *waiter) poll(limit time.Duration) {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(w.epoll), uintptr(unsafe.Pointer(&w.events[0])),
		batch, uintptr(limit.Milliseconds()), 0, 0)
	w.count = 0
	if errno == 0 {
		w.count = int(n)
	} else if errno != unix.EINTR {
		w.err = fmt.Errorf("wait for connections: %w", errno)
	}
}

// park waits in Go's network poller. It returns false if it cannot, as without a free descriptor.
func (w *waiter) park(now time.Time, limit time.Duration) bool {
	if w.file == nil && !w.joinNetworkPoller() {
		return false
	}
	// An earlier deadline stays, because a new timer wakes another thread.
	if end := now.Add(limit); end.Before(w.deadline) || !now.Before(w.deadline) {
		w.deadline = end
		if w.file.SetReadDeadline(end) != nil {
			return false
		}
	}
	err := w.conn.Read(w.hasEvents)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		w.poll(0) // Read does not look after its deadline
		return true
	}
	return err == nil
}

func (w *waiter) joinNetworkPoller() bool {
	fd, err := unix.FcntlInt(uintptr(w.epoll), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return false
	}
	err = unix.SetNonblock(fd, true) // NewFile adds only such a descriptor
	w.file, w.deadline = os.NewFile(uintptr(fd), "epoll"), time.Time{}
	if err == nil {
		w.conn, err = w.file.SyscallConn()
	}
	return err == nil
}

// leaveNetworkPoller keeps each event from waking a second thread. Its ordinary system call also wakes
// the monitor, which the other goroutines need while the relay keeps its processor.
func (w *waiter) leaveNetworkPoller() {
	if w.file != nil {
		_ = w.file.Close()
		w.file = nil
	}
}
