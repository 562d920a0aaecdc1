package keeper

import (
	"io"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// terminal is a file that may be the controlling terminal.
type terminal int

const (
	standardInput terminal = 0
	ownGroup      int      = 0 // as a target of kill(2)
)

func openTerminal() terminal {
	fd, err := unix.Open("/dev/tty", unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return standardInput
	}
	return terminal(fd)
}

// foreground returns the process group that may use the terminal, or -1 without a terminal.
func (t terminal) foreground() int {
	group, err := unix.IoctlGetUint32(int(t), unix.TIOCGPGRP)
	if err != nil {
		return -1
	}
	return int(group)
}

func (t terminal) exists() bool { return t.foreground() >= 0 }

func (t terminal) giveTo(group int) {
	whileBlocked(syscall.SIGTTOU, func() { _ = unix.IoctlSetPointerInt(int(t), unix.TIOCSPGRP, group) })
}

// BackgroundWriter writes to a terminal even while the command has it. With "stty tostop", a plain
// write would stop the guard's process group.
type BackgroundWriter struct{ Out io.Writer }

func (w BackgroundWriter) Write(p []byte) (n int, err error) {
	whileBlocked(syscall.SIGTTOU, func() { n, err = w.Out.Write(p) })
	return n, err
}

// whileBlocked blocks a signal for one thread. The command would inherit an ignored signal.
func whileBlocked(sig syscall.Signal, do func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var blocked, before unix.Sigset_t
	blocked.Val[0] = 1 << (sig - 1)
	_ = unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, &before)
	do()
	_ = unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)
}

// raise sends a signal to target, which includes this process, and lets it have its default action.
// After a stop signal, it returns when this process continues. Unlike with SIGSTOP, it returns at
// once if no shell could continue the process: in an orphaned process group, and as the first
// process of a container.
func raise(target int, sig syscall.Signal) {
	handler := sigaction(sig, &disposition{})
	defer sigaction(sig, &handler)
	whileBlocked(sig, func() {
		// With its own signal, this thread cannot run on before the stop. SIGCONT discards the spare one.
		_ = unix.Tgkill(os.Getpid(), unix.Gettid(), sig)
		_ = unix.Kill(target, sig)
	})
}

// disposition has room for the kernel's struct sigaction. The zero value is the default action.
type disposition struct {
	handler uintptr
	_       [7]uintptr
}

func ignored(sig syscall.Signal) bool {
	const sigIgn = 1
	return sigaction(sig, nil).handler == sigIgn
}

// sigaction returns the disposition of a signal, and replaces it unless next is nil. For stop
// signals, os/signal can neither read the disposition nor restore the default.
func sigaction(sig syscall.Signal, next *disposition) (before disposition) {
	const maskBytes = 8
	//nolint:gosec,dogsled // the kernel uses both pointers only during the call, which cannot fail
	_, _, _ = unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(sig),
		uintptr(unsafe.Pointer(next)), uintptr(unsafe.Pointer(&before)), maskBytes, 0, 0)
	return before
}
