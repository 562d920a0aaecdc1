package keeper

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/base/processes"
)

// Under a CPU limit, the guard and the keeper wait for their turn among all busy threads of the
// command. With 200 threads and a tenth of a core, one round takes seconds. This file lets the
// guard and the keeper run sooner. It does nothing without a limit: there the command may compete
// with other programs.

const (
	// shortSlice is the least time slice that Linux accepts, from 6.12 on. A thread with a shorter slice
	// runs sooner after it wakes, but gets no larger share of the CPU.
	shortSlice = 100 * time.Microsecond
	// usualSlice lets the kernel choose.
	usualSlice     = 0
	lowestPriority = 19
)

// hasCPULimit reports whether the cgroup of this process, or one above it, has a CPU limit. root is
// the file system.
func hasCPULimit(root fs.FS) bool {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(fields) < 3:
		case fields[1] == "" && hasQuota(root, "sys/fs/cgroup", fields[2], "cpu.max"):
			return true
		case slices.Contains(strings.Split(fields[1], ","), "cpu") &&
			hasQuota(root, "sys/fs/cgroup/cpu", fields[2], "cpu.cfs_quota_us"):
			return true
		}
	}
	return false
}

// hasQuota also reads the top of the mount, which is the own cgroup in a container. Without a quota,
// the file begins with "max" in cgroup v2, and with -1 in v1.
func hasQuota(root fs.FS, mount, group, file string) bool {
	for group = path.Clean("/" + group); ; group = path.Dir(group) {
		text, _ := fs.ReadFile(root, path.Join(mount, group, file))
		quota, _, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
		if _, err := strconv.ParseUint(quota, 10, 64); err == nil {
			return true
		}
		if group == "/" {
			return false
		}
	}
}

// setSlices sets the time slice of all threads of this process. New threads and children inherit it.
func setSlices(slice time.Duration) {
	if !processes.Visible() {
		return
	}
	for _, thread := range processes.Threads(os.Getpid()) {
		if attr, err := unix.SchedGetAttr(thread, 0); err == nil && attr.Policy == unix.SCHED_NORMAL {
			attr.Runtime = uint64(slice.Nanoseconds())
			_ = unix.SchedSetAttr(thread, attr, 0) // a sandbox may refuse it
		}
	}
}

// lowerPriority lets the keeper run before the command's threads. One call changes all threads of a
// group, and it comes before the search for children, which takes a while for each thread.
func (k *keeper) lowerPriority() {
	own := []int{processes.GroupOf(os.Getpid()), processes.GroupOf(os.Getppid())}
	lower := func(pid int) {
		if group := processes.GroupOf(pid); group > 0 && !slices.Contains(own, group) {
			_ = processes.RetryAsOwner(pid, func() error { return unix.Setpriority(unix.PRIO_PGRP, group, lowestPriority) })
		}
	}
	if !k.status.Exited {
		lower(int(k.status.PID))
	}
	processes.VisitDescendants(os.Getpid(), nil, lower)
}
