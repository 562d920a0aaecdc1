package keeper

import (
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/base/processes"
)

// bystander finds out whether a supervisor has signalled all processes, as systemd does: then the
// command already has the signal. A signal to both the guard and the keeper does not prove that,
// because pidof finds both of them. So the keeper has an idle child of another program, which
// blocks all signals. The kernel shows which ones it got.
//
// The zero value has no process, and never finds such a supervisor.
type bystander struct{ pid int }

// spreadTime is how long a supervisor may take to signal all processes.
const spreadTime = 50 * time.Millisecond

// bystanderProgram returns an empty path if there can be no bystander. A container's first process
// needs none, because the runtime signals only that process.
func bystanderProgram() string {
	path, err := exec.LookPath("sleep")
	if err != nil || os.Getppid() == 1 {
		return ""
	}
	return path
}

// signalDelay is how long the keeper delays a signal, so that the bystander can get it too.
func signalDelay() time.Duration {
	if bystanderProgram() == "" {
		return 0
	}
	return spreadTime
}

// newBystander must run on a locked thread.
func newBystander() bystander {
	path := bystanderProgram()
	if path == "" {
		return bystander{}
	}
	var all, before unix.Sigset_t
	for i := range all.Val {
		all.Val[i] = ^all.Val[i]
	}
	if unix.PthreadSigmask(unix.SIG_SETMASK, &all, &before) != nil { // the child inherits the mask
		return bystander{}
	}
	defer func() { _ = unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil) }()
	pid, _ := syscall.ForkExec(path, []string{"sleep", "2147483647"}, &syscall.ProcAttr{
		Dir: "/", Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL},
	})
	return bystander{pid}
}

// got reports whether the bystander has got the signal.
func (b *bystander) got(sig syscall.Signal) bool {
	return b.pid != 0 && processes.Pending(b.pid, sig)
}

func (b *bystander) end() {
	if b.pid != 0 {
		_ = syscall.Kill(b.pid, syscall.SIGKILL)
	}
	b.pid = 0
}
