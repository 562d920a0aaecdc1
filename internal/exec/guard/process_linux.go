package guard

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Exit codes of a shell for a command that it cannot start.
const (
	exitNotExecutable = 126
	exitNotFound      = 127
)

// Process starts a command in a new process group.
//
// A program can have only one Process, because it adopts orphaned processes and reaps all children,
// like an init process. This way the guard finds every process that the command started. If the
// program is killed, the kernel kills the command.
type Process struct {
	path string
	argv []string
	env  []string

	starts chan func()

	mu      sync.Mutex   // held while a child starts, so that it is not reaped before its PID is known
	current *processTree // nil while no command runs
}

// NewProcess finds the program. If it cannot, the error is an *ExitError with a shell's exit code.
func NewProcess(argv, env []string) (*Process, error) {
	path, err := exec.LookPath(argv[0])
	switch {
	case errors.Is(err, os.ErrPermission):
		return nil, &ExitError{exitNotExecutable, err.Error()}
	case err != nil:
		return nil, &ExitError{exitNotFound, err.Error()}
	}
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("adopt the command's orphaned processes: %w", err)
	}
	p := &Process{path: path, argv: argv, env: env, starts: make(chan func())}
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	go p.runStarts()
	go p.reapAll(children)
	return p, nil
}

// runStarts starts all commands from the same thread, which runs as long as the program. When the
// thread that started a child exits, the kernel sends the child its Pdeathsig (golang/go#27505).
func (p *Process) runStarts() {
	runtime.LockOSThread()
	for start := range p.starts {
		start()
	}
}

// Start implements Command.
func (p *Process) Start(env []string, allowed func() bool) (ProcessTree, error) {
	attr := &syscall.ProcAttr{
		Env:   append(without(p.env, "PODLEASE_TERM", "PODLEASE_FENCING_TOKEN", "PODLEASE_RUN"), env...),
		Files: []uintptr{0, 1, 2},
		Sys:   &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL, Foreground: foreground()},
	}
	t := &processTree{
		main: make(chan struct{}), gone: make(chan struct{}),
		marker: newMarker(), foreground: attr.Sys.Foreground,
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var err error
	started := make(chan struct{})
	p.starts <- func() {
		defer close(started)
		if !allowed() {
			err = ErrTooLate
			return
		}
		t.pid, err = syscall.ForkExec(p.path, p.argv, attr) //nolint:gosec // the user names the command
	}
	<-started
	if err != nil {
		t.marker.remove()
		return nil, startError(p.path, err)
	}
	p.current = t
	return t, nil
}

func startError(path string, err error) error {
	if errors.Is(err, ErrTooLate) {
		return err
	}
	return &ExitError{exitNotExecutable, fmt.Sprintf("start %s: %v", path, err)}
}

// without removes variables that an outer podlease exec has set.
func without(env []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(e string) bool {
		name, _, _ := strings.Cut(e, "=")
		return slices.Contains(names, name)
	})
}

// reapInterval is how often reapAll runs without a SIGCHLD.
const reapInterval = time.Second

// reapAll reaps exited children forever. The first process of a container also gets children that
// it did not start.
func (p *Process) reapAll(signals <-chan os.Signal) {
	tick := time.NewTicker(reapInterval)
	defer tick.Stop()
	for {
		p.reap()
		select {
		case <-signals:
		case <-tick.C:
		}
	}
}

// reap reaps the children that have exited. Orphaned processes become children of this program.
// Without children, no process of the command is left, even if it created other sessions and
// groups.
func (p *Process) reap() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil && p.current != nil: // ECHILD
			p.current.finish()
			p.current = nil
			return
		case err != nil || pid == 0:
			return
		case p.current != nil && pid == p.current.pid:
			p.current.end(status)
		}
	}
}

// processTree implements ProcessTree.
type processTree struct {
	pid        int
	marker     marker
	foreground bool
	main, gone chan struct{}

	mu     sync.Mutex
	ended  bool
	status syscall.WaitStatus
}

func (t *processTree) end(status syscall.WaitStatus) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended, t.status = true, status
	close(t.main)
}

func (t *processTree) finish() {
	t.marker.remove()
	if t.foreground {
		takeForeground()
	}
	close(t.gone)
}

// Main implements ProcessTree.
func (t *processTree) Main() <-chan struct{} { return t.main }

// Gone implements ProcessTree.
func (t *processTree) Gone() <-chan struct{} { return t.gone }

// Code implements ProcessTree.
func (t *processTree) Code() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.status.Signaled() {
		return 128 + int(t.status.Signal())
	}
	return t.status.ExitStatus()
}

// Signal implements ProcessTree.
func (t *processTree) Signal(sig syscall.Signal) {
	t.mu.Lock() // the command's process cannot be reaped now
	defer t.mu.Unlock()
	if !t.ended && sig != syscall.SIGTERM && sig != syscall.SIGKILL {
		_ = syscall.Kill(-t.pid, sig)
		return
	}
	found := children()
	// After its leader has exited, a group may be empty, and the kernel may give its number to
	// another process. This cannot happen while a child of this program is in the group.
	if !t.ended || slices.ContainsFunc(found, func(c process) bool { return c.group == t.pid }) {
		_ = syscall.Kill(-t.pid, sig)
	}
	for _, c := range found {
		if c.group != t.pid { // an orphan that is in another group
			_ = syscall.Kill(c.pid, sig)
		}
	}
}

type process struct{ pid, group int }

// children returns the child processes of this program, including zombies. It returns none if /proc
// belongs to another PID namespace, because its PIDs are different.
func children() []process {
	own := os.Getpid()
	if self, err := os.Readlink("/proc/self"); err != nil || self != strconv.Itoa(own) {
		return nil
	}
	proc, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer proc.Close()
	names, _ := proc.Readdirnames(-1) // after an error, use the names that were read
	var found []process
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		if parent, group, ok := parentOf(pid); ok && parent == own {
			found = append(found, process{pid, group})
		}
	}
	return found
}

// parentOf reads proc_pid_stat(5), which has the fields pid (name) state parent group. The name may
// contain any character.
func parentOf(pid int) (parent, group int, ok bool) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, 0, false
	}
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) < 3 {
		return 0, 0, false
	}
	parent, err = strconv.Atoi(string(fields[1]))
	if err != nil {
		return 0, 0, false
	}
	group, err = strconv.Atoi(string(fields[2]))
	return parent, group, err == nil
}

// foreground reports whether this program is the foreground process of a terminal. If so, the
// command becomes the foreground process.
func foreground() bool {
	group, err := unix.IoctlGetInt(0, unix.TIOCGPGRP)
	return err == nil && group == syscall.Getpgrp()
}

// takeForeground makes this program the foreground process again, as a shell does.
func takeForeground() {
	signal.Ignore(syscall.SIGTTOU) // otherwise the kernel stops this program
	_ = unix.IoctlSetPointerInt(0, unix.TIOCSPGRP, syscall.Getpgrp())
	signal.Reset(syscall.SIGTTOU)
}
