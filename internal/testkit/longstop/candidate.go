package longstop

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// Setup has the programs of a candidate.
type Setup struct {
	Name string
	// Exec is podlease or podlease-exec. Without Sidecar, it holds the lease itself.
	Exec, Sidecar sidecartest.Program
	// Flags are more flags for the program that holds the lease.
	Flags []string
}

// candidate is a podlease exec with its command, and its sidecar if it has one.
type candidate struct {
	Setup
	lock    string
	journal exectest.Journal
	links   []*link.Link
	options sidecartest.Options
	sidecar *sidecartest.Sidecar
	guard   *child.Process
	// keeper is the process id of the keeper in the term that the test ends.
	keeper int
}

func (s Setup) start(lock, identity string, nodes []*redistest.Server, journal exectest.Journal) *candidate {
	c := &candidate{Setup: s, lock: lock, journal: journal}
	var addrs []string
	for _, n := range nodes {
		l := link.Start(GinkgoTB(), n.Addr())
		c.links, addrs = append(c.links, l), append(addrs, l.Addr())
	}
	// A quarter of the stop budget is all the time that a busy machine has for a kill.
	flags := slices.Concat(s.Flags, []string{
		"--ttl=" + ttl.String(), "--stop-budget=" + stopBudget.String(), "--renew-interval=500ms", "--node-timeout=400ms",
	})
	if s.Sidecar == "" {
		c.startGuard(append(flags, "--lock="+lock, "--identity="+identity, "--quarantine=0s",
			"--redis="+strings.Join(addrs, ",")))
		return c
	}
	c.options = sidecartest.Options{Name: identity, Lock: lock, Redis: addrs, Args: append(flags, "--require-command")}
	c.startSidecar()
	c.startGuard([]string{"--sidecar=http://" + c.sidecar.Addr, "--sidecar-control=http://" + c.sidecar.Control})
	return c
}

// startSidecar uses the addresses of the sidecar before it.
func (c *candidate) startSidecar() {
	c.sidecar = c.Sidecar.Start(GinkgoTB(), c.options)
	c.options.Addr, c.options.Control = c.sidecar.Addr, c.sidecar.Control
}

func (c *candidate) startGuard(flags []string) {
	args := slices.Concat([]string{"exec"}, flags, []string{"--"}, c.journal.SlowWorker(stopLength))
	cmd := exec.CommandContext(context.Background(), string(c.Exec), args...)
	cmd.Env, cmd.WaitDelay = sidecartest.Environment(), time.Millisecond // a command may outlive it
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var err error
	c.guard, err = child.Start(cmd)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() {
		_ = c.guard.Kill()
		GinkgoWriter.Printf("--- podlease exec of %s (%s):\n%s", c.lock, c.Name, c.guard.Output())
	})
}

// endTerm begins a planned end: a pause of the sidecar, or else SIGTERM.
func (c *candidate) endTerm(ctx context.Context) {
	c.keeper = exectest.KeeperOf(c.guard.PID())
	if c.sidecar == nil {
		Expect(c.guard.Signal(syscall.SIGTERM)).To(Succeed())
		return
	}
	Expect(c.sidecar.Post(ctx, "/v1/pause")).Error().NotTo(HaveOccurred())
}

// stops reports whether the keeper of the ended term still runs.
func (c *candidate) stops() bool {
	return c.keeper != 0 && exectest.KeeperOf(c.guard.PID()) == c.keeper
}

func (c *candidate) signalKeeper(sig syscall.Signal) {
	if c.stops() {
		_ = syscall.Kill(c.keeper, sig)
	}
}

// cut disconnects the candidate from the nodes.
func (c *candidate) cut() {
	for _, l := range c.links {
		l.Cut()
	}
}

func (c *candidate) restore() {
	for _, l := range c.links {
		l.Restore()
	}
}
