// Package child runs programs for tests. A test can kill, freeze and thaw them. They end with the
// test's process.
package child

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// No program inherits a pipe that the test's caller leaks: podlease exec would not restart a command.
var _ = unix.CloseRange(3, 1<<31, unix.CLOSE_RANGE_CLOEXEC)

// signalTimeout limits the wait until a signal has taken effect. On an idle machine, that is at
// once.
const signalTimeout = 20 * time.Second

// Process is a program that runs or has ended.
type Process struct {
	cmd    *exec.Cmd
	done   chan struct{} // closed when the program has ended
	output Output
}

// Start starts a command and collects its output. When this process ends for any reason, the kernel
// kills the command.
//
// The kernel does that as soon as the *thread* ends that started the command (golang/go#27505).
// Therefore one thread that never ends starts all commands.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{cmd: cmd, done: make(chan struct{})}
	cmd.Stdout = &p.output
	if cmd.Stderr == nil {
		cmd.Stderr = &p.output
	}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	started := make(chan error)
	starterThread() <- func() { started <- cmd.Start() }
	if err := <-started; err != nil {
		return nil, err
	}
	go func() {
		_ = cmd.Wait() // see ProcessState
		close(p.done)
	}()
	return p, nil
}

// starterThread returns a channel of functions that all run on one thread.
var starterThread = sync.OnceValue(func() chan<- func() {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for f := range work {
			f()
		}
	}()
	return work
})

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Output returns the output so far, of stdout and stderr together.
func (p *Process) Output() string { return p.output.String() }

// Done returns a channel that is closed when the program has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Ended returns nil while the program runs, and then how it ended.
func (p *Process) Ended() *os.ProcessState {
	select {
	case <-p.done:
		return p.cmd.ProcessState
	default:
		return nil
	}
}

// Signal sends a signal.
func (p *Process) Signal(sig syscall.Signal) error { return p.cmd.Process.Signal(sig) }

// Kill ends the program with SIGKILL, and waits for its end. It does nothing if the program has
// ended.
func (p *Process) Kill() error {
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-p.done
	return nil
}

// Freeze stops the program with SIGSTOP, and returns when it has stopped.
func (p *Process) Freeze() error { return Freeze(p.cmd.Process) }

// Freeze does the same for a program that this package has not started.
func Freeze(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return waitStopped(p.Pid, true)
}

// Thaw continues a frozen program. It does nothing if the program runs or has ended.
func (p *Process) Thaw() error {
	if p.Ended() != nil {
		return nil
	}
	if err := p.Signal(syscall.SIGCONT); err != nil {
		return err
	}
	return waitStopped(p.PID(), false)
}

// waitStopped waits until the program is stopped, or until it runs again if want is false. A signal
// takes effect shortly after it was sent.
func waitStopped(pid int, want bool) error {
	for end := time.Now().Add(signalTimeout); time.Now().Before(end); time.Sleep(100 * time.Microsecond) {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return err
		}
		state := stat[bytes.LastIndexByte(stat, ')')+2] // proc(5)
		if (state == 'T') == want {
			return nil
		}
	}
	return fmt.Errorf("process %d: want stopped=%v, not reached in %v", pid, want, signalTimeout)
}

// Output is a buffer that is safe to read while a program writes to it.
type Output struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (o *Output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(b)
}

func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}
