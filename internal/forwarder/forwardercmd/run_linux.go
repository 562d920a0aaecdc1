package forwardercmd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/forwarder/relay"
)

// workerName is the first argument of the worker process.
const workerName = program + "-worker"

// restartInterval is the shortest time between the starts of two workers.
const restartInterval = time.Second

// run runs the parent or the worker. The relay needs a process that a timer can kill, and the first
// process of a container ignores that signal. The parent keeps the listening sockets, so new
// connections wait while it replaces a killed worker.
func run(ctx context.Context, o *options, version string, log logr.Logger) error {
	if os.Args[0] == workerName {
		return work(ctx, o, log)
	}
	// With huge pages, the heap would grow in steps of 2 MiB, and use up the room that the budget leaves for
	// bursts. The worker inherits this setting.
	_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0)
	listeners, err := listen(ctx, o)
	if err != nil {
		return err
	}
	log.Info("starting", "version", version, "ports", o.ports, "podIP", o.relay.PodIP,
		"maxConnections", o.relay.MaxConnections, "maxWait", o.relay.MaxWait.String())
	runtime.LockOSThread() // Pdeathsig follows the thread (golang/go#27505)
	for {
		started, worker := time.Now(), newWorker(ctx, listeners)
		err := worker.Run()
		switch {
		case ctx.Err() != nil, err == nil:
			return nil //nolint:nilerr // after a signal, Run returns the error of ctx
		case worker.ProcessState == nil || worker.ProcessState.Exited():
			return fmt.Errorf("run the worker process: %w", err)
		}
		log.Error(err, "worker killed, and its connections reset: it was frozen, or had too little CPU or memory")
		time.Sleep(restartInterval - time.Since(started))
	}
}

func listen(ctx context.Context, o *options) (listeners []*os.File, _ error) {
	for i, port := range o.relay.Ports {
		for _, number := range []uint16{port.Listen, port.Peer} {
			file, err := relay.Listen(ctx, o.relay.PodIP, number)
			if err != nil {
				return nil, fmt.Errorf("--port %q: %w: choose another number", o.ports[i], err)
			}
			listeners = append(listeners, file)
		}
	}
	return listeners, nil
}

func newWorker(ctx context.Context, listeners []*os.File) *exec.Cmd {
	worker := exec.CommandContext(ctx, "/proc/self/exe")
	worker.Args = append([]string{workerName}, os.Args[1:]...)
	// A busy relay keeps one processor while it waits, so the other goroutines need a second one. Go's
	// signal for preemption would wake it every 10 ms.
	worker.Env = append(os.Environ(), "GOMAXPROCS=2", "GODEBUG="+os.Getenv("GODEBUG")+",asyncpreemptoff=1")
	worker.Stderr, worker.ExtraFiles = os.Stderr, listeners
	worker.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	worker.Cancel = func() error {
		for _, l := range listeners {
			_ = l.Close()
		}
		return worker.Process.Signal(syscall.SIGTERM)
	}
	return worker
}
