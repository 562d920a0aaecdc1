package keeper

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/cmdline/exit"
)

// adoptOrphans makes this process the parent of each descendant whose own parent exits. The channel
// says when to call reap.
func adoptOrphans() (<-chan os.Signal, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("adopt the command's orphaned processes: %w", err)
	}
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	return children, nil
}

// reap calls changed for each child that has exited or stopped. It reports whether a child is left.
func reap(changed func(pid int, state syscall.WaitStatus)) bool {
	for {
		var state syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &state, syscall.WNOHANG|syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil || pid == 0:
			return err == nil
		default:
			changed(pid, state)
		}
	}
}

// exitCode returns the exit code that a shell would show.
func exitCode(state syscall.WaitStatus) int32 {
	if state.Signaled() {
		return exit.Signalled + int32(state.Signal())
	}
	return int32(state.ExitStatus())
}

// groupOf returns -1 if the process does not exist.
func groupOf(pid int) int {
	group, err := unix.Getpgid(pid)
	if err != nil {
		return -1
	}
	return group
}

// procUsable is false if /proc is missing, or shows the PIDs of another namespace.
func procUsable() bool {
	self, err := os.Readlink("/proc/self")
	return err == nil && self == strconv.Itoa(os.Getpid())
}

// descendants returns the processes below root, including zombies. It leaves out the processes in
// skip with their own descendants.
func descendants(root int, skip map[int]bool) []int {
	return visitDescendants(root, skip, func(int) {})
}

// visitDescendants is descendants, but also visits root and each of them before it lists their
// children.
func visitDescendants(root int, skip map[int]bool, visit func(pid int)) []int {
	if !procUsable() {
		return nil
	}
	childrenOf := listedChildren
	if _, err := os.Stat("/proc/thread-self/children"); err != nil { // needs CONFIG_PROC_CHILDREN
		childrenOf = scanChildren()
	}
	return walk(root, skip, func(pid int) []int {
		visit(pid)
		return childrenOf(pid)
	})
}

func walk(root int, skip map[int]bool, childrenOf func(int) []int) []int {
	found := []int{root}
	seen := map[int]bool{root: true}
	for i := 0; i < len(found); i++ {
		for _, child := range childrenOf(found[i]) {
			if !skip[child] && !seen[child] {
				found = append(found, child)
				seen[child] = true
			}
		}
	}
	return found[1:]
}

// listedChildren reads proc_tid_children(5). Its cost does not grow with the machine's processes.
func listedChildren(pid int) []int {
	var children []int
	for _, thread := range numbersIn(fmt.Sprintf("/proc/%d/task", pid)) {
		list, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, thread)) // it may have exited
		children = append(children, numbers(strings.Fields(string(list)))...)
	}
	return children
}

// scanChildren reads the parent of every process.
func scanChildren() func(int) []int {
	children := map[int][]int{}
	for _, pid := range numbersIn("/proc") {
		if parent, err := strconv.Atoi(statusField(pid, "PPid")); err == nil {
			children[parent] = append(children[parent], pid)
		}
	}
	return func(pid int) []int { return children[pid] }
}

// statusField reads proc_pid_status(5). The shorter file stat blocks while its process hangs in
// execve.
func statusField(pid int, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // it may have exited
	_, rest, _ := strings.Cut("\n"+string(text), "\n"+name+":\t")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

func numbersIn(path string) []int {
	dir, err := os.Open(path) //nolint:gosec // a directory of /proc
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1) // after an error, use the names that were read
	return numbers(names)
}

func numbers(words []string) []int {
	var out []int
	for _, word := range words {
		if n, err := strconv.Atoi(word); err == nil {
			out = append(out, n)
		}
	}
	return out
}
