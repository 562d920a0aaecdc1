package processes

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

const allowSignals = "allow signals in the profile of AppArmor, SELinux or seccomp"

// Signal sends a signal to a process, as that process's user if necessary. It returns an error only
// if the kernel refuses, and the process can still work. As in kill(2), a negative pid is a group.
func Signal(pid int, sig syscall.Signal) error {
	return refusal(pid, RetryAsOwner(pid, func() error { return syscall.Kill(pid, sig) }))
}

// SignalGroup sends a signal to each process of a group, once. The kernel skips the members of other
// users without an error, so SignalGroup looks for those among known. It returns the first refusal.
func SignalGroup(group int, known []int, sig syscall.Signal) error {
	ofGroup := syscall.Kill(-group, sig)
	var ofMembers []error
	for _, pid := range known {
		if GroupOf(pid) == group && skipped(pid, sig) {
			// A second signal to the group would reach this user's processes again.
			ofMembers = append(ofMembers, Signal(pid, sig))
		}
	}
	if len(ofMembers) > 0 { // if all members have another user, the group's error proves nothing
		return cmp.Or(ofMembers...)
	}
	return refusal(-group, ofGroup)
}

// skipped reports whether kill(2) leaves a process out because of its user.
func skipped(pid int, sig syscall.Signal) bool {
	if sig == syscall.SIGCONT && sessionOf(pid) == sessionOf(0) { // any user may send that
		return false
	}
	return errors.Is(syscall.Kill(pid, 0), syscall.EPERM)
}

func sessionOf(pid int) int {
	session, _ := unix.Getsid(pid) // it may have exited
	return session
}

// CheckSignal predicts the first error of Signal for these processes. It does not try a process's
// user, because a working app could not open /proc/1/fd/1 in that moment.
func CheckSignal(pids []int) error {
	// AppArmor allows signal 0 even if it refuses all others. A real signal could disturb the app, but
	// this process usually has the same profile, and Go ignores SIGURG.
	if err := syscall.Kill(os.Getpid(), syscall.SIGURG); err != nil {
		return fmt.Errorf("test signal to podlease exec itself: %w: %s", err, allowSignals)
	}
	for _, pid := range pids {
		err := syscall.Kill(pid, 0)
		if errors.Is(err, syscall.EPERM) && mayChangeUser() {
			continue
		}
		if refused := refusal(pid, err); refused != nil {
			return refused
		}
	}
	return nil
}

func mayChangeUser() bool {
	capabilities, _ := strconv.ParseUint(Status(os.Getpid(), "CapPrm"), 16, 64)
	return capabilities&(1<<unix.CAP_SETUID) != 0
}

// refusal explains an error of kill(2), or returns nil if the process needs no signal.
func refusal(pid int, err error) error {
	if err == nil || errors.Is(err, syscall.ESRCH) {
		return nil
	}
	cure := allowSignals
	if errors.Is(err, syscall.EPERM) {
		cure = "run podlease exec as that process's user, or as root with the capability CAP_KILL"
	}
	switch {
	case pid < 0: // Dying finds no such process, and would hide the refusal
		return fmt.Errorf("signal to process group %d: %w: %s", -pid, err, cure)
	case Dying(pid):
		return nil
	default:
		return fmt.Errorf("signal to process %d (%q): %w: %s", pid, Status(pid, "Name"), err, cure)
	}
}

// Dying reports whether a process will run no more code. It asks each thread, because a process looks
// like a zombie as soon as its first thread has exited.
func Dying(pid int) bool {
	threads := Threads(pid)
	if len(threads) == 0 || !Visible() { // the mount option hidepid hides a process that lives
		return GroupOf(pid) < 0
	}
	runs := func(thread int) bool {
		hasMemory := Status(thread, "VmSize") != "" // a thread gives that up early in its exit
		return hasMemory && State(thread) != "Z"
	}
	return Pending(pid, syscall.SIGKILL) || !slices.ContainsFunc(threads, runs)
}

// Sleeps reports whether a thread of a process waits in the kernel. A zombie does not, and neither
// does a process that only needs CPU time.
func Sleeps(pid int) bool {
	waits := func(thread int) bool {
		return !slices.Contains([]string{"", "R", "X", "Z"}, State(thread))
	}
	return slices.ContainsFunc(Threads(pid), waits)
}
