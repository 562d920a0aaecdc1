package keeper

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/base/processes"
	"github.com/podlease/podlease/internal/exec/stopping"
)

// This file finds the work that a command leaves behind: see stopping.WorkWait.

// settleTime is how long the remaining processes may stay awake without a sign of work. Then they are busy daemons.
const settleTime = 5 * time.Second

// workRuns reports whether work may be left. A search proves the opposite only if all processes have slept
// through it: a new filter may not have its pipe yet, and a shell moves its streams for each redirection.
func (k *keeper) workRuns() bool {
	all := k.processes()
	k.endSleeps(all)
	before := sleepCounts(all)
	if k.seesWork(all) {
		k.workSeenAt = boottime.Now()
		return true
	}
	settling := k.status.Code == 0 && boottime.Now() < max(k.workSeenAt, k.status.EndedAt)+settleTime
	return settling && (slices.ContainsFunc(all, isAwake) || !maps.Equal(before, sleepCounts(k.processes())))
}

// seesWork also asks for the command's group, because /proc may be missing, or hide other users.
func (k *keeper) seesWork(all []int) bool {
	group := int(k.status.PID)
	groupIsSeen := slices.ContainsFunc(all, func(pid int) bool { return processes.GroupOf(pid) == group })
	return slices.ContainsFunc(all, k.isWork) || !groupIsSeen && groupExists(group)
}

// isAwake is true for a process that runs, or waits only for a CPU or a disk.
func isAwake(pid int) bool {
	state := processes.State(pid)
	return state == "R" || state == "D"
}

// sleepCounts returns how often each process has gone to sleep.
func sleepCounts(pids []int) map[int]string {
	counts := map[int]string{}
	for _, pid := range pids {
		counts[pid] = processes.Status(pid, "voluntary_ctxt_switches")
	}
	return counts
}

// idlers do no work as orphans. A watchdog leaves its sleep, and the agents can keep the job's log.
var idlers = []string{"sleep", "gpg-agent", "ssh-agent"}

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
// streams under any number. /dev/null and a terminal do not count.
func keepsStream(pid int) bool {
	var input os.FileInfo
	var files []string
	_ = processes.RetryAsOwner(pid, func() (err error) {
		input, err = os.Stat(fmt.Sprintf("/proc/%d/fd/0", pid))
		files = processes.OpenFiles(pid)
		return err
	})
	if input != nil && input.Mode()&os.ModeNamedPipe != 0 {
		return true
	}
	for fd, stream := range []*os.File{os.Stdin, os.Stdout, os.Stderr} {
		name, _ := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", fd)) // no file has an empty name
		info, err := stream.Stat()
		if err == nil && info.Mode()&os.ModeCharDevice == 0 && slices.Contains(files, name) {
			return true
		}
	}
	return false
}

// cutWork lets the guard name the processes. They may be gone before the guard could read their names.
func (k *keeper) cutWork() {
	var names []string
	for _, pid := range k.processes() {
		if k.isWork(pid) || isAwake(pid) {
			names = append(names, processes.Status(pid, "Name"))
		}
	}
	slices.Sort(names)
	k.status.WorkCut = true
	k.status.WorkNames = newLogText(strings.Join(slices.Compact(names), " "))
}

// endSleeps ends each orphaned sleep that may outlast the wait. It may keep the input of a filter open, which would
// then never finish. A shorter one may give a client time for a reply, as in "(echo QUIT; sleep 3) | nc host &".
func (k *keeper) endSleeps(pids []int) {
	for _, pid := range pids {
		if pid == k.witness || !isOrphan(pid) || processes.Status(pid, "Name") != "sleep" {
			continue
		}
		if k.status.Code != 0 || !isAwake(pid) && sleepsLong(pid) { // a new process has its name before its arguments
			k.signalProcess(pid, syscall.SIGTERM)
		}
	}
}

func sleepsLong(pid int) bool {
	arguments, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have exited
	_, length, _ := strings.Cut(string(arguments), "\x00")
	seconds, err := strconv.ParseFloat(strings.TrimRight(length, "s\x00"), 64) // each other unit is long
	return err != nil || seconds > stopping.WorkWait.Seconds()/2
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
