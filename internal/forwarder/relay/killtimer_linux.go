package relay

import (
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// killTimer makes the kernel send SIGKILL to this process. That also works while the process is
// frozen after it has read the clock and before it writes. The first process of a container ignores
// it.
type killTimer struct {
	id int32
	at time.Duration
}

// sigevent is the kernel's struct of that name. Zeros after signal mean SIGEV_SIGNAL.
type sigevent struct {
	_      uintptr
	signal int32
	_      [56]byte
}

//nolint:gosec // package unix does not wrap the system call
func newKillTimer() (*killTimer, error) {
	t, event := &killTimer{}, sigevent{signal: int32(unix.SIGKILL)}
	_, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_BOOTTIME,
		uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&t.id)))
	if errno != 0 {
		return nil, fmt.Errorf("create a timer on CLOCK_BOOTTIME: %w", errno)
	}
	return t, nil
}

//nolint:gosec // package unix does not wrap the system call
func (t *killTimer) set(at time.Duration) error {
	if at == t.at {
		return nil
	}
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(at.Nanoseconds())}
	_, _, errno := unix.Syscall6(unix.SYS_TIMER_SETTIME, uintptr(t.id), unix.TIMER_ABSTIME,
		uintptr(unsafe.Pointer(&spec)), 0, 0, 0)
	if errno != 0 {
		return fmt.Errorf("set the timer on CLOCK_BOOTTIME: %w", errno)
	}
	t.at = at
	return nil
}
