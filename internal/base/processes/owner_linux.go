package processes

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// RetryAsOwner makes a system call that acts on a process. If the kernel refuses it, RetryAsOwner
// repeats it as that process's user. A hardened container often lacks CAP_KILL, but if its command
// could change the user, this program can too.
//
// Do not call it concurrently: all threads share the dumpable flag, which it restores.
func RetryAsOwner(pid int, call func() error) error {
	refused := call()
	if !errors.Is(refused, os.ErrPermission) || !Visible() {
		return refused
	}
	realUser, _, _ := strings.Cut(Status(pid, "Uid"), "\t")
	owner, err := strconv.Atoi(realUser)
	if err != nil {
		return refused
	}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer currentThread().restore()
	if setThreadUser(owner) != nil {
		return refused
	}
	return call()
}

// thread has the effective user of a thread, and the settings that the kernel clears when that user
// changes.
type thread struct {
	user        int
	dumpable    int // without it, even root cannot open this process's files in /proc
	deathSignal uint32
}

func currentThread() thread {
	t := thread{user: os.Geteuid()}
	t.dumpable, _ = unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0)
	//nolint:gosec,dogsled // the kernel uses the pointer only during the call, which cannot fail
	_, _, _ = unix.RawSyscall(unix.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&t.deathSignal)), 0)
	return t
}

// restore lets the thread be used again. It must not exit instead, because that would send the
// Pdeathsig of each child that it has started.
func (t thread) restore() {
	// The saved user is unchanged, so the kernel allows this. Otherwise the next command could start as
	// the wrong user.
	if err := setThreadUser(t.user); err != nil && os.Geteuid() != t.user {
		panic(fmt.Sprintf("return to user %d: %v", t.user, err))
	}
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, uintptr(t.dumpable), 0, 0, 0)
	_ = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(t.deathSignal), 0, 0, 0)
}

// setThreadUser sets the effective user of this thread. Go's own wrapper would change all threads.
func setThreadUser(user int) error {
	const unchanged = ^uintptr(0)
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, uintptr(user), unchanged); errno != 0 {
		return errno
	}
	return nil
}
