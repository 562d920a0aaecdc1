package faults_test

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// guard is a podlease exec beside a sidecar. Its command writes to the journal.
type guard struct {
	*child.Process
	log *exectest.Pipe
	// disturbed means that a fault affects one of its two processes. No guarantee covers both.
	disturbed bool
}

// startGuard starts a podlease exec beside the candidate of a slot. The one before it exits when
// its term has ended, because its command ignores SIGTERM.
func (sys *system) startGuard(p *slot) {
	s := p.current()
	if sys.set.journal == "" || s == nil {
		return
	}
	if p.guard != nil {
		_ = p.guard.Signal(syscall.SIGTERM)
	}
	g := &guard{log: exectest.NewPipe(GinkgoTB())}
	argv := slices.Concat(g.log.AsStderr(), []string{
		string(execProgram), "exec", "--sidecar=http://" + s.Addr, "--sidecar-control=http://" + s.Control, "--",
	}, sys.set.journal.Worker())
	cmd := exec.CommandContext(context.Background(), argv[0], argv[1:]...)
	cmd.Env, cmd.WaitDelay = sidecartest.Environment(), time.Millisecond // a command may outlive it
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}                // a job, as in a shell
	var err error
	g.Process, err = child.Start(cmd)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() {
		_ = g.Kill()
		GinkgoWriter.Printf("--- podlease exec beside %s:\n%s", s.Name, g.log.Drain())
	})
	p.guard = g
}

func (g *guard) signalKeeper(sig syscall.Signal) {
	if pid := exectest.KeeperOf(g.PID()); pid != 0 {
		_ = syscall.Kill(pid, sig)
	}
}

// guardFault returns a fault of one podlease exec. Often its sidecar steps down as well.
func guardFault(name string, begin, end func(*guard)) fault {
	return fault{name, 15, func(sys *system, t target) func() {
		p := sys.slotOf(t)
		g := p.guard
		if g.disturbed || g.Ended() != nil {
			return nil
		}
		g.disturbed = true
		begin(g)
		if t.degree < 0.7 {
			p.post("/v1/step-down?for=1s")
		}
		return func() {
			end(g)
			g.disturbed = false
			if p.guard.Ended() != nil {
				sys.startGuard(p)
			}
		}
	}}
}

// post ignores errors, because the sidecar may be frozen or a standby.
func (p *slot) post(path string) {
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	if s := p.current(); s != nil {
		_, _ = s.Post(ctx, path)
	}
}

func commandFaults() []fault {
	send := func(sig syscall.Signal) func(*guard) { return func(g *guard) { _ = g.Signal(sig) } }
	toKeeper := func(sig syscall.Signal) func(*guard) { return func(g *guard) { g.signalKeeper(sig) } }
	kill := func(g *guard) { _ = g.Kill() }
	killKeeper := func(g *guard) {
		if pid := exectest.KeeperOf(g.PID()); pid != 0 {
			_ = g.Signal(syscall.SIGTERM) // so it exits even if its term has just ended
			_ = syscall.Kill(pid, syscall.SIGKILL)
			Eventually(g.Done()).Should(BeClosed())
		}
	}
	return []fault{
		guardFault("podlease exec is killed", kill, kill),
		guardFault("podlease exec freezes", send(syscall.SIGSTOP), send(syscall.SIGCONT)),
		guardFault("podlease exec is suspended", send(syscall.SIGTSTP), send(syscall.SIGCONT)),
		guardFault("the keeper is killed", killKeeper, kill),
		guardFault("the keeper freezes", toKeeper(syscall.SIGSTOP), toKeeper(syscall.SIGCONT)),
		guardFault("the log of podlease exec is full", func(g *guard) { g.log.Fill() }, func(g *guard) { g.log.Drain() }),
		guardFault("the log of podlease exec is closed", func(g *guard) { g.log.Close() }, kill),
	}
}

var _ = Describe("Many kinds of faults at random, with commands under podlease exec,", func() {
	for seed := *firstSeed; seed < *firstSeed+seedCount(); seed += 2 {
		name := fmt.Sprintf("never let a command write after its successor, and one writes afterwards: seed %d", seed)
		It(name, func(ctx SpecContext) {
			journal := exectest.NewJournal(GinkgoTB())
			// The command ignores SIGTERM, so in every other spec each planned stop outlasts the TTL.
			grace := []string{"--grace-period=3s", "--grace-period=0s"}[seed/2%2]
			sys := newSystem(settings{
				nodes: 3, candidates: 3, ttl: 2 * time.Second, quarantine: 2 * time.Second, journal: journal,
				// A quarter of the stop budget is all the time that a busy machine has for a kill.
				args: []string{"--stop-budget=1s", "--renew-interval=250ms", "--require-command", grace},
			})
			Eventually(journal.Writes).WithContext(ctx).ShouldNot(BeEmpty())
			events := sys.runSeed(ctx, seed, *seedLength, never)
			sys.repairAll()
			before := slices.Max(journal.Terms())
			Eventually(func() uint64 {
				for _, p := range sys.slots {
					p.endTerm(ctx, before)
				}
				return slices.Max(journal.Terms())
			}).WithContext(ctx).WithPolling(100*time.Millisecond).Should(BeNumerically(">", before), "no new command writes")
			sys.clients.end()
			Expect(journal.Check()).To(Succeed())
			reportFigure(fmt.Sprintf("commands, seed %d", seed),
				fmt.Sprintf("%d faults, %d terms, %d writes", events, len(journal.Terms()), len(journal.Writes())))
		}, SpecTimeout(*seedLength+3*behaviour.Timeout))
	}
})

// endTerm ends the term with this token, and the back-off after failed commands.
func (p *slot) endTerm(ctx context.Context, token uint64) {
	if doc, _ := p.current().Leadership(ctx); doc.FencingToken == token {
		p.post("/v1/step-down?for=0s")
	}
	p.post("/v1/resume")
}
