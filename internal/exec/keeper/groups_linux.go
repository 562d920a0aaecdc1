package keeper

import (
	"slices"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/base/processes"
	"github.com/podlease/podlease/internal/exec/stopping"
)

// This file finds the process groups of a command for its fuse.

const (
	// mostNewPIDs bounds the work of one look at new processes. A search finds the others later.
	mostNewPIDs = 1024
	// manyGroups is more than a starved guard can serve. With 20 groups, it misses no more permits than with one.
	manyGroups = 20
)

// watchNewGroups extends the fuse to the groups of new processes. Unlike a search, it costs an idle command
// only one file a second. It looks at each process twice, because its setsid comes after its start.
func (t *tree) watchNewGroups(keeperPID int) {
	before := keeperPID
	for known := before; ; {
		select {
		case <-t.gone:
			return
		case <-time.After(checkInterval):
		}
		newest := processes.NewestPID()
		if newest < before { // the numbers have wrapped around
			before = 0
		}
		var pids []int
		for pid := max(before, newest-mostNewPIDs) + 1; pid <= newest; pid++ {
			// A new group has the number of a new process.
			if processes.GroupOf(pid) > before && processes.Descends(pid, keeperPID) {
				pids = append(pids, pid)
			}
		}
		t.extendFuse(pids)
		before, known = known, newest
	}
}

// extendFuse adds groups such as the one that tini gives its child. It takes the mutex for each of them, so
// that a new permit need not wait for all.
func (t *tree) extendFuse(pids []int) {
	if len(pids) > 0 {
		t.command.locked(t.fuse.dropEndedGroups)
	}
	for _, pid := range pids {
		group := processes.GroupOf(pid)
		t.command.locked(func() {
			ofPodlease := []int{syscall.Getpgrp(), t.keeperPID, int(t.status.Bystander)}
			if t.status.PID != 0 && !slices.Contains(ofPodlease, group) { // the command's own group comes first
				t.fuse.add(group)
			}
			t.makeTimeForFuse()
		})
	}
}

// makeTimeForFuse lowers the priority of a command with many groups before it gets busy. Afterwards, moving
// so many sockets could make the guard miss its permit.
func (t *tree) makeTimeForFuse() {
	if c := t.command; c.protection.Priority && !c.starved && len(t.fuse.groups) > manyGroups {
		c.starved = true
		c.log.Info("the command has many process groups, so it gets the lowest priority within its container")
		t.order(stopping.Starved)
	}
}
