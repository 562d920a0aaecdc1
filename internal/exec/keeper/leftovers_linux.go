package keeper

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/base/processes"
)

// This file finds the work that a command leaves behind: see stopping.WorkWait.

// workRuns also asks for the command's group, because /proc may be missing, or hide other users.
func (k *keeper) workRuns() bool {
	all, group := k.processes(), int(k.status.PID)
	k.endSleeps(all)
	groupIsSeen := slices.ContainsFunc(all, func(pid int) bool { return processes.GroupOf(pid) == group })
	return slices.ContainsFunc(all, k.isWork) || !groupIsSeen && groupExists(group)
}

// idlers do no work as orphans. A watchdog leaves its sleep, and gpg-agent --daemon keeps the job's log.
var idlers = []string{"sleep", "gpg-agent"}

// isWork is false for an idler, and for a daemon.
func (k *keeper) isWork(pid int) bool {
	orphaned := isOrphan(pid)
	switch {
	case processes.Dying(pid): // the search can have missed its children, so repeat it after the reaping
		return orphaned
	case orphaned && slices.Contains(idlers, processes.Status(pid, "Name")):
		return false
	}
	return processes.InOwnSession(pid) || k.status.Code == 0 && keepsStream(pid)
}

func isOrphan(pid int) bool { return processes.Status(pid, "PPid") == strconv.Itoa(os.Getpid()) }

// keepsStream reports whether a process reads a pipe, like a filter, or has one of the job's standard
// streams. /dev/null and a terminal do not count. The kernel hides the files of a process like ssh-agent
// from other processes, so it has none.
func keepsStream(pid int) bool {
	for fd := range 3 {
		file, err := os.Stat(fmt.Sprintf("/proc/%d/fd/%d", pid, fd))
		if err != nil || file.Mode()&os.ModeCharDevice != 0 {
			continue
		}
		isSame := func(stream *os.File) bool {
			own, err := stream.Stat()
			return err == nil && os.SameFile(file, own)
		}
		readsPipe := fd == 0 && file.Mode()&os.ModeNamedPipe != 0
		if readsPipe || slices.ContainsFunc([]*os.File{os.Stdin, os.Stdout, os.Stderr}, isSame) {
			return true
		}
	}
	return false
}

// cutWork lets the guard name the processes. They may be gone before the guard could read their names.
func (k *keeper) cutWork() {
	var names []string
	for _, pid := range k.processes() {
		if k.isWork(pid) {
			names = append(names, processes.Status(pid, "Name"))
		}
	}
	slices.Sort(names)
	k.status.WorkCut = true
	k.status.WorkNames = newLogText(strings.Join(slices.Compact(names), " "))
}

// endSleeps ends each orphaned sleep. It may keep the input of a filter open, which would then never finish.
func (k *keeper) endSleeps(pids []int) {
	for _, pid := range pids {
		if pid != k.witness && isOrphan(pid) && processes.Status(pid, "Name") == "sleep" {
			k.signalProcess(pid, syscall.SIGTERM)
		}
	}
}

// orphanEnded notices a signal that has killed a part of the work, such as a SIGHUP. It leaves out the
// signals with which a script ends its helpers.
func (k *keeper) orphanEnded(state syscall.WaitStatus) {
	ofScript := []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGPIPE}
	if k.status.AwaitsWork && state.Signaled() && !slices.Contains(ofScript, state.Signal()) {
		k.status.WorkCut = true
	}
}

// setAwaitsWork records whether the keeper waits for such work. The command has ended only after that wait.
func (k *keeper) setAwaitsWork(awaits bool) {
	if k.status.AwaitsWork && !awaits {
		k.noteSupervisor()
		k.status.EndedAt = boottime.Now()
	}
	k.status.AwaitsWork = awaits
	k.status.LeftWork = k.status.LeftWork || awaits
}
