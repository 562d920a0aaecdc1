package faults_test

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/pkg/redlock"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	lock, user, password = "orders", "lock", "secret"
	lockKey              = "podlease:" + lock
	fenceKey             = lockKey + ":fence"
	channel              = lockKey + ":released"
)

// settings describe a system.
type settings struct {
	nodes, candidates int
	ttl, quarantine   time.Duration
	tls               bool
	unchecked         bool             // storage does not compare tokens
	journal           exectest.Journal // if set, each candidate has a command that writes to it
	args              []string         // more flags of the sidecars
}

// timings returns flags with the longest node timeout that the sidecar accepts, because the machine
// may be overloaded.
func (s settings) timings() []string {
	return []string{"--quarantine=" + s.quarantine.String(), "--node-timeout=" + (s.ttl / 10).String()}
}

// system is the nodes and candidates of one lock, the clients of the candidates, and storage that
// the clients write to.
type system struct {
	*behaviour.Setup
	set     settings
	slots   []*slot
	log     *timeline
	storage *storage
	clients *clientGroup
	primary *redistest.Server // the server that replicas copy; nil until a fault makes a node a replica
	tasks   []task            // sorted by time
}

// slot is an identity. One candidate at a time has it.
type slot struct {
	identity string
	guard    *guard // nil without settings.journal

	mu      sync.Mutex
	sidecar *sidecartest.Sidecar // nil if no candidate runs
}

func (p *slot) current() *sidecartest.Sidecar {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sidecar
}

func (p *slot) put(s *sidecartest.Sidecar) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sidecar = s
}

// task is a function that runs at a given time.
type task struct {
	at   time.Duration // by CLOCK_BOOTTIME
	name string
	do   func()
}

// newSystem starts the nodes, the candidates and the storage.
func newSystem(set settings) *system {
	GinkgoHelper()
	file := sidecartest.File(GinkgoTB(), password)
	options := []redistest.Option{redistest.WithUser(user, password, redistest.MinimalRights)}
	args := append(set.timings(), "--username="+user, "--password-file="+file)
	if set.tls {
		ca := redistest.NewCA(GinkgoTB())
		options = append(options, redistest.WithTLS(ca))
		args = append(args, "--tls-ca-file="+ca.File)
	}
	sys := &system{
		set: set, log: &timeline{start: boottime.Now()},
		Setup: &behaviour.Setup{
			Program: program, Lock: lock, TTL: set.ttl, Linked: true, Every: 3 * time.Millisecond,
			Nodes: redistest.Cluster(GinkgoTB(), set.nodes, options...),
			Args:  args,
		},
	}
	sys.Args = append(sys.Args, set.args...)
	DeferCleanup(sys.reportTimeline)
	sys.Start(0)
	for i := range set.candidates {
		p := &slot{identity: string(rune('a' + i))}
		sys.startIn(p)
		sys.slots = append(sys.slots, p)
	}
	sys.storage = newStorage(set.unchecked)
	return sys
}

// reportTimeline shows the timeline if the spec failed.
func (sys *system) reportTimeline() {
	AddReportEntry("timeline", ReportEntryVisibilityFailureOrVerbose, sys.log.withRuns(sys.Recorder.Runs()))
}

func (sys *system) quorum() int { return redlock.Quorum(len(sys.Nodes)) }

// nodesFrom returns n nodes, beginning with the i-th.
func (sys *system) nodesFrom(n, i int) []*redistest.Server {
	out := make([]*redistest.Server, n)
	for k := range out {
		out[k] = sys.Nodes[(i+k)%len(sys.Nodes)]
	}
	return out
}

// slotOf returns the slot that a target selects.
func (sys *system) slotOf(t target) *slot {
	if t.slot == activeSlot {
		return sys.activeSlot(sys.slots[t.node%len(sys.slots)])
	}
	return sys.slots[t.slot]
}

// links returns the links of the candidate in a slot.
func (sys *system) links(p *slot) []*link.Link {
	if s := p.current(); s != nil {
		return sys.Links[s.Name]
	}
	return nil
}

// activeSlot returns the slot of the active candidate, or fallback if no candidate is active.
func (sys *system) activeSlot(fallback *slot) *slot {
	for _, run := range sys.Recorder.Active() {
		for _, p := range sys.slots {
			if s := p.current(); s != nil && s.Name == run.Candidate {
				return p
			}
		}
	}
	return fallback
}

// killIn kills the candidate in a slot.
func (sys *system) killIn(p *slot) {
	if s := p.current(); s != nil {
		p.put(nil)
		s.Crash()
		sys.Remove(s)
	}
}

// waitForEnd waits until a candidate that got SIGTERM has ended. The recorder watches it until
// then.
func (sys *system) waitForEnd(s *sidecartest.Sidecar) {
	Eventually(func() error {
		_ = s.Thaw() // a frozen process does not react to SIGTERM, and another fault may freeze it again
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		_, err := s.ExitCode(ctx)
		return err
	}).Should(Succeed())
	sys.Remove(s)
}

// startIn starts a candidate in a slot, unless one runs there.
func (sys *system) startIn(p *slot) {
	if s := p.current(); s != nil {
		if s.Ended() == nil {
			return
		}
		sys.log.add("%s had ended: %v", s.Name, s.Ended())
		sys.killIn(p)
	}
	p.put(sys.AddWithIdentity(p.identity))
	sys.startGuard(p)
}

// schedule adds a task. runTasks runs it after d.
func (sys *system) schedule(d time.Duration, name string, do func()) {
	at := boottime.Now() + d
	i := 0
	for i < len(sys.tasks) && sys.tasks[i].at <= at {
		i++
	}
	sys.tasks = append(sys.tasks[:i], append([]task{{at, name, do}}, sys.tasks[i:]...)...)
}

// runTasks runs the scheduled tasks until the given time.
func (sys *system) runTasks(ctx context.Context, until time.Duration) {
	for len(sys.tasks) > 0 && sys.tasks[0].at <= until && ctx.Err() == nil {
		next := sys.tasks[0]
		sys.tasks = sys.tasks[1:]
		sleepUntil(ctx, next.at)
		sys.log.add("   end of: %s", next.name)
		next.do()
	}
	sleepUntil(ctx, until)
}

// sleepUntil waits until the given time of CLOCK_BOOTTIME, or until ctx ends.
func sleepUntil(ctx context.Context, until time.Duration) {
	timer := time.NewTimer(until - boottime.Now())
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// adminCommands sends commands to a node as its administrator. If the node does not answer in time,
// it may still run them later.
func (sys *system) adminCommands(n *redistest.Server, commands ...string) {
	sys.send(n, n.Client().Pipelined, commands)
}

// adminTransaction sends commands in one transaction. A node without free memory refuses it.
func (sys *system) adminTransaction(n *redistest.Server, commands ...string) {
	sys.send(n, n.Client().TxPipelined, commands)
}

type pipeline func(context.Context, func(redis.Pipeliner) error) ([]redis.Cmder, error)

func (sys *system) send(n *redistest.Server, run pipeline, commands []string) {
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	if err := send(ctx, run, commands); err != nil {
		sys.log.add("   %s: %s: %v", n.Addr(), strings.Join(commands, "; "), err)
	}
}

func send(ctx context.Context, run pipeline, commands []string) error {
	_, err := run(ctx, func(p redis.Pipeliner) error {
		for _, c := range commands {
			var args []any
			for word := range strings.FieldsSeq(c) {
				args = append(args, word)
			}
			p.Do(ctx, args...)
		}
		return nil
	})
	return err
}

// isUp reports whether the process of a node exists. It may be frozen.
func isUp(n *redistest.Server) bool { return n.PID() != 0 }

func freezeIfUp(n *redistest.Server) {
	if isUp(n) {
		n.Freeze()
	}
}

// restartIfDown starts a node that is down, without its data.
func restartIfDown(n *redistest.Server) {
	if !isUp(n) {
		n.Restart(true)
	}
}

// repairAll ends all faults, and starts all nodes and candidates that do not run.
func (sys *system) repairAll() {
	sys.log.add("-- all faults end")
	for _, t := range sys.tasks {
		t.do()
	}
	sys.tasks = nil
	for _, n := range sys.Nodes {
		n.Thaw()
		restartIfDown(n)
		sys.resetSettings(n)
	}
	for _, p := range sys.slots {
		if s := p.current(); s != nil {
			_ = s.Thaw()
		}
		sys.startIn(p)
		for _, l := range sys.links(p) {
			l.OnNextRequest(nil)
			l.Restore()
		}
	}
}

// resetSettings undoes the faults that change the settings of a node.
func (sys *system) resetSettings(n *redistest.Server) {
	GinkgoHelper()
	ctx, cancel := context.WithTimeout(context.Background(), behaviour.Timeout)
	defer cancel()
	if wasReplica(ctx, n) {
		n.Restart(true)
	}
	commands := []string{"CONFIG SET maxmemory 0 maxmemory-policy noeviction", restoreUser}
	Expect(send(ctx, n.Client().Pipelined, commands)).To(Succeed())
}

// wasReplica reports whether a node is or was a replica.
func wasReplica(ctx context.Context, n *redistest.Server) bool {
	GinkgoHelper()
	info, err := n.Client().InfoMap(ctx, "replication").Result()
	Expect(err).NotTo(HaveOccurred())
	r := info["Replication"]
	return r["role"] != "master" || r["second_repl_offset"] != "-1"
}
