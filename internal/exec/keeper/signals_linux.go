package keeper

import (
	"os"
	"slices"
	"strconv"
	"syscall"
)

// signal sends SIGKILL and SIGCONT to all processes of the command. Other signals go to the
// command's group, like those of a terminal. For SIGTERM, see spreadTERM.
func (k *keeper) signal(sig syscall.Signal) {
	switch {
	case sig == syscall.SIGTERM && k.skipTERM:
		k.skipTERM = false
	case sig == syscall.SIGTERM:
		k.sentTERM, k.withoutTERM = true, k.signalGroup(sig)
	case sig == syscall.SIGKILL, sig == syscall.SIGCONT, k.status.Exited:
		k.signalAll(sig, sig)
	default:
		_ = syscall.Kill(-int(k.status.PID), sig)
	}
}

func (k *keeper) signalAll(toGroup, toOthers syscall.Signal) {
	for _, pid := range k.signalGroup(toGroup) {
		_ = syscall.Kill(pid, toOthers)
	}
}

// signalGroup signals the command's group, and returns the processes of other groups. It lists them
// first, so the list has no process that a signal handler starts to clean up.
func (k *keeper) signalGroup(sig syscall.Signal) (others []int) {
	group, all := int(k.status.PID), descendants(os.Getpid(), nil)
	others = slices.DeleteFunc(all, func(pid int) bool { return groupOf(pid) == group })
	// The kernel may give the number of an empty group to another process.
	if !k.status.Exited || len(others) < len(all) || !procUsable() {
		_ = syscall.Kill(-group, sig)
	}
	return others
}

// spreadTERM sends SIGTERM to the other groups of the command. A parent such as tini passes the
// signal on by itself, and a second one makes some programs exit without cleaning up. So a group
// waits until its parent has exited, or until it is urgent.
func (k *keeper) spreadTERM(urgent bool) {
	orphaned := map[int]bool{}
	for _, pid := range k.withoutTERM {
		if statusField(pid, "PPid") == strconv.Itoa(os.Getpid()) {
			orphaned[groupOf(pid)] = true
		}
	}
	var waiting []int
	for _, pid := range k.withoutTERM {
		switch group := groupOf(pid); {
		case group < 0: // it has exited
		case urgent || orphaned[group]:
			_ = syscall.Kill(pid, syscall.SIGTERM)
		default:
			waiting = append(waiting, pid)
		}
	}
	k.withoutTERM = waiting
}
