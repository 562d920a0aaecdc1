package keeper

import (
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/base/processes"
)

// filters returns the processes that stopping.FilterWait is for. It includes zombies, because the
// search can miss the children of a process that has just exited.
func (k *keeper) filters() []int {
	return slices.DeleteFunc(k.processes(), func(pid int) bool { return !processes.InOwnSession(pid) })
}

// filtersRun also asks for the command's group, because /proc may be missing, or hide other users.
func (k *keeper) filtersRun() bool { return groupExists(int(k.status.PID)) || len(k.filters()) > 0 }

// nameFilters lets the guard warn of the filters. They may be gone before the guard could read their names.
func (k *keeper) nameFilters() {
	var names []string
	for _, pid := range k.filters() {
		names = append(names, processes.Status(pid, "Name"))
	}
	slices.Sort(names)
	k.status.FiltersCut = true
	k.status.FilterNames = newLogText(strings.Join(slices.Compact(names), " "))
}
