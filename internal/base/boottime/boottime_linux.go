package boottime

import (
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

func now() time.Duration {
	var ts unix.Timespec
	// unix.ClockGettime tells Go's scheduler that the call may block, which wakes its monitor thread.
	//nolint:gosec // package unix has no raw wrapper
	_, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0)
	if err != 0 {
		// CLOCK_BOOTTIME exists since Linux 2.6.39. Without a clock, a holder cannot know
		// whether its lease is still valid, so it must not go on.
		panic(fmt.Sprintf("boottime: read CLOCK_BOOTTIME: %v", err))
	}
	return time.Duration(ts.Nano())
}
