package keeper

import (
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/base/processes"
)

// A process that has taken a signal may need a moment to stop.
const (
	stopChecks        = 5
	stopCheckInterval = 10 * time.Millisecond
)

// fromTerminal reports whether the terminal may have sent a signal that would stop the guard.
// os/signal does not name the sender, but a terminal signals whole groups, and by fixed rules:
//
//   - Ctrl-Z sends SIGTSTP to the group in the foreground.
//   - SIGTTIN and SIGTTOU stop a group that has used the terminal from the background. The guard
//     itself never causes them, so another process of its group stops.
func (j *job) fromTerminal(sig syscall.Signal) bool {
	switch {
	case !j.terminal.exists():
		return false
	case !asksForTerminal(sig):
		return j.guardHasTerminal()
	}
	return !processes.Visible() || groupStops(sig)
}

// groupStops reports whether another process of the guard's group is stopped, or is about to be.
func groupStops(sig syscall.Signal) bool {
	others := slices.DeleteFunc(processes.All(), func(pid int) bool {
		return pid == os.Getpid() || processes.GroupOf(pid) != syscall.Getpgrp()
	})
	stops := func(pid int) bool {
		return processes.Pending(pid, sig) || processes.State(pid) == "T"
	}
	for i := 0; i < stopChecks && len(others) > 0; i++ {
		if slices.ContainsFunc(others, stops) {
			return true
		}
		time.Sleep(stopCheckInterval)
	}
	return false
}
