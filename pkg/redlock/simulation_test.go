package redlock

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	simSeed   = flag.Uint64("sim.seed", 0, "replay only this seed, and print its log")
	simFirst  = flag.Uint64("sim.first", 1, "the first seed")
	simSeeds  = flag.Uint64("sim.seeds", 300, "the number of seeds to run")
	simFor    = flag.Duration("sim.for", 0, "run more seeds for this long, in real time")
	simWorld  = flag.String("sim.world", "", "a special kind of world: see worlds")
	simDetail = flag.Bool("sim.detail", false, "print requests and replies as well")
)

// simLength is how long each seed causes faults.
const simLength = 100 * time.Second

// setting selects the faults and assumptions of a run.
type setting struct {
	favour       string // every second fault is this one
	nodes        int    // the length of the list of nodes; 0 draws one
	onlyEpilogue bool   // the run has only single calls and moving names
	runs         bool   // the candidates do scheduled runs
	expiring     bool   // idle fencing counters expire
	mixed        bool   // the TTL is long, and every second candidate has half of it
	noQuarantine bool   // this field and all below break an assumption
	goClock      bool   // candidates use a clock that stops while the process is frozen
	swapTwo      bool   // some candidates have a list with two other nodes
	lateRecord   bool   // the candidates record a run after they have released the lease
	wild         bool   // clocks step and nodes lose keys: only the fencing tokens protect
}

// worlds maps names to settings. If a setting breaks an assumption, two candidates may be active.
var worlds = map[string]setting{
	"":             {},
	"wild":         {wild: true},
	"mid-round":    {favour: "holder freezes while it sends, and is then cut off"},
	"slow":         {favour: "slow election, and the new holder is cut off"},
	"forgetful":    {favour: "holder is cut off, then a majority restarts"},
	"rested":       {favour: "a majority restarts while a candidate rests"},
	"lost-twice":   {favour: "node loses its vote twice"},
	"stale":        {favour: "contender resumes with an expired vote"},
	"astray":       {favour: "all names lead to one server"},
	"minority":     {favour: "holder is cut off together with one node"},
	"retry":        {favour: "contender gets its last vote in a retry, and is cut off"},
	"late":         {favour: "renewals reach one node long after a hand-over"},
	"epilogue":     {onlyEpilogue: true},
	"mixed":        {mixed: true, favour: "holder with the longest TTL is cut off, then all nodes restart"},
	"noquarantine": {noQuarantine: true},
	"go-clock":     {goClock: true},
	"swap-two":     {swapTwo: true},
	"runs":         {runs: true},
	"split-runs":   {runs: true, favour: "holder is cut off together with one node"},
	"expiring":     {expiring: true},
	"late-record":  {runs: true, lateRecord: true},
}

// simulation makes candidates compete during every kind of fault that the lock must tolerate. The
// same seed always gives the same run.
type simulation struct {
	*world
	set     setting
	rng     *rand.Rand
	size    int           // the length of the default list of nodes; the other nodes are spare
	places  []*place      // by candidate
	calm    bool          // the simulation causes no more faults
	quiet   time.Duration // the simulation causes no faults before this time
	elected func(*place)  // called once, when a candidate acquires the lease

	succeeded map[int]time.Duration // when each run succeeded
}

// place simulates a candidate together with its application.
type place struct {
	*testCandidate
	sim     *simulation
	list    []*memoryNode
	paused  bool // it does not contend
	astray  bool // all names lead to one server
	run     int  // the number of the present run
	ranOnce bool // the present run has succeeded here
}

func newSimulation(seed uint64, set setting) *simulation {
	rng := rand.New(rand.NewPCG(seed, 1))
	ttl := []time.Duration{time.Second, 3 * time.Second, 10 * time.Second}[rng.IntN(3)]
	if set.mixed {
		ttl = 10 * time.Second
	}
	opt := Options{
		TTL: ttl, StopBudget: []time.Duration{0, ttl / 10, ttl / 4}[rng.IntN(3)],
		Quarantine: max(ttl, 3*time.Second) + time.Second, ExpireCounters: set.expiring,
	}
	if seed%2 == 0 {
		opt.NodeTimeout = ttl / 50
	}
	if set.noQuarantine {
		opt.Quarantine = 0
	}
	s := &simulation{
		set: set, rng: rng, size: []int{1, 3, 3, 3, 4, 5}[rng.IntN(6)], succeeded: map[int]time.Duration{},
	}
	if set.swapTwo {
		s.size = 3
	}
	s.size = cmp.Or(set.nodes, s.size)
	s.world = newWorld(s.size+2, opt, byte(seed))
	s.judge.lenient = set.wild
	s.changed = func(c *testCandidate, t transition) {
		p := s.places[slices.IndexFunc(s.places, func(p *place) bool { return p.testCandidate == c })]
		s.at(s.now, func() { p.onChange(t) })
	}
	for _, n := range s.nodes {
		n.clock = clock{offset: s.within(2 * time.Second), rate: s.rate()}
		n.started = n.clock.read(s.now) - time.Hour
	}
	growing, mixed := rng.IntN(8) == 0, rng.IntN(3) == 0 || set.mixed
	for i := range 2 + rng.IntN(4) {
		list, own := s.nodes[:s.size], opt
		switch {
		case set.swapTwo && i%2 == 1:
			list = []*memoryNode{s.nodes[0], s.nodes[3], s.nodes[4]}
		case growing && i%2 == 1:
			list = s.nodes[:s.size+1] // a roll-out adds one node
		}
		if mixed && i%2 == 1 && ttl > time.Second {
			own.TTL, own.StopBudget = ttl/2, opt.StopBudget/2
		}
		s.addPlace("abcdefgh"[i:i+1], list, own)
	}
	return s
}

func (s *simulation) addPlace(name string, list []*memoryNode, opt Options) {
	p := &place{sim: s, list: list}
	p.testCandidate = s.addCandidate(name, list, opt.withDefaults())
	p.clock = clock{offset: worldStart + s.within(time.Hour), rate: s.rate()}
	for _, l := range p.links {
		l.oneWay, l.jitter = time.Microsecond, usualJitter
	}
	s.places = append(s.places, p)
	s.in(s.within(10*time.Millisecond), p.contend)
}

// usualJitter is the longest time that a message takes while no fault affects the network.
const usualJitter = 2 * time.Millisecond

// rate returns a random clock rate that the lock tolerates.
func (s *simulation) rate() float64 { return (s.rng.Float64()*2 - 1) * 0.0049 }

// within returns a random time below d.
func (s *simulation) within(d time.Duration) time.Duration {
	return time.Duration(s.rng.Int64N(int64(max(d, 1))))
}

// do steps the candidate now, or after it thaws.
func (p *place) do(e event) {
	p.whenAwake(p.life, func() {
		if !p.dead {
			p.step(e)
		}
	})
}

// contend releases the last lease, and contends for the next one.
func (p *place) contend() {
	p.whenAwake(p.life, func() {
		if p.dead || p.stateMachine.state != stateIdle || p.activity.ending {
			return
		}
		if p.stateMachine.token != "" {
			p.step(event{kind: eventRelease, lease: p.stateMachine.token})
		}
		p.schedule()
		if !p.paused {
			p.step(event{kind: eventContend})
		}
	})
}

// onChange reacts to a transition of the lock as a candidate does (rule 13).
func (p *place) onChange(t transition) {
	s, life := p.sim, p.life
	switch {
	case t.to == stateHolding:
		p.do(event{kind: eventKeep})
		if f := s.elected; f != nil {
			s.elected = nil
			f(p)
		}
		p.work()
	case t.when == causeLost && !p.activity.ending: // the workload stops, within its budget
		s.in(s.within(p.opt.StopBudget), func() {
			if life == p.life {
				p.contend()
			}
		})
	case t.to == stateIdle:
		s.in(time.Millisecond+s.within(p.opt.TTL/10), p.contend)
	}
}

// stepDown hands the lease over. The candidate stops being active, the workload stops, and then the
// candidate releases the lease.
func (p *place) stepDown(rest time.Duration) {
	s, life := p.sim, p.life
	if p.frozen || p.dead || p.activity.ending {
		return
	}
	p.paused = true
	s.in(rest, func() {
		p.paused = false
		p.contend()
	})
	if !p.stateMachine.holding(p.local()) {
		p.do(event{kind: eventLeave})
		return
	}
	a, lease, stop := &p.activity, p.stateMachine.token, s.within(p.opt.StopBudget)
	a.ending, a.activeUntil, a.actsUntil = true, s.now, min(a.actsUntil, s.now+stop)
	s.in(stop, func() {
		p.whenAwake(life, func() {
			a.ending = false
			p.step(event{kind: eventRelease, lease: lease})
			p.contend()
		})
	})
}

// restart starts a new process if none runs.
func (p *place) restart() {
	if p.dead {
		p.start()
		p.contend()
	}
}

// unfreeze lets the process continue, and checks that it does not use an expired lease.
func (p *place) unfreeze() {
	s := p.sim
	if p.frozen && s.set.goClock {
		p.clock.offset -= s.now - p.frozenAt
		if p.stateMachine.holding(p.local()) {
			s.judge.exclusive(s.world, p.testCandidate)
		}
	}
	p.thaw()
}

// runSeed runs the simulation, ends all faults, and checks the final state.
func (s *simulation) runSeed() error {
	if s.set.onlyEpilogue {
		return s.epilogue()
	}
	s.in(s.within(s.opt.TTL), s.strike)
	if s.set.expiring {
		s.idleOften()
	}
	if err := s.run(simLength); err != nil {
		return err
	}
	s.heal()
	if err := s.run(4 * s.opt.TTL); err != nil { // the last faults end
		return err
	}
	s.heal()
	for _, check := range []func() error{s.checkProgress, s.checkLostReplies, s.checkRequests, s.checkEnd} {
		if err := check(); err != nil {
			return err
		}
	}
	if s.set != (setting{}) {
		return nil
	}
	return s.epilogue()
}

// epilogue runs the checks that need their own candidates, and an available lock.
func (s *simulation) epilogue() error {
	s.calm = true
	if err := s.checkTries(); err != nil {
		return err
	}
	return s.checkMovedNames()
}

// heal ends all faults.
func (s *simulation) heal() {
	s.calm, s.elected = true, nil
	if !slices.ContainsFunc(s.places, func(p *place) bool { return !p.astray }) {
		s.places[0].kill()
		s.places[0].resolve(false) // one candidate must be able to acquire the lease
	}
	for _, n := range s.nodes {
		n.full, n.unfit = false, false
		if s.set.wild {
			n.clock.setRate(s.now, 0)
		}
		n.thaw()
	}
	for _, p := range s.places {
		p.unfreeze()
		p.restart()
		for i, l := range p.links {
			l.cut, l.deaf, l.refused, l.oneWay, l.jitter = false, false, false, time.Microsecond, usualJitter
			if p.channel != "" && l.channel != p.channel {
				p.subscribeAt(i)
			}
		}
		p.paused = false
		p.contend()
	}
}

// holder returns the active candidate, or nil.
func (s *simulation) holder() *place {
	for _, p := range s.places {
		if !p.dead && !p.activity.ending && p.stateMachine.holding(p.local()) {
			return p
		}
	}
	return nil
}

// checkProgress checks that a candidate acquires the lease after the faults.
func (s *simulation) checkProgress() error {
	for end := s.now + s.opt.Quarantine + 5*s.opt.TTL; s.holder() == nil; {
		if s.now > end {
			return fmt.Errorf("after %v: no candidate holds the lock, a quarantine and five TTLs after the last fault",
				s.now-worldStart)
		}
		if err := s.run(s.opt.TTL / 10); err != nil {
			return err
		}
	}
	return s.run(s.opt.TTL)
}

// checkLostReplies drops all replies for a quarter of a TTL. The holder must keep its lease,
// because a missing reply is neither a vote nor a refusal (rule 7).
func (s *simulation) checkLostReplies() error {
	h := s.holder()
	if h == nil || s.set.wild {
		return nil
	}
	token := h.stateMachine.token
	for _, lost := range []bool{true, false} {
		for _, l := range h.links {
			l.deaf = lost
		}
		if err := s.run(h.opt.TTL / 4); err != nil {
			return err
		}
	}
	if h.stateMachine.token != token {
		return fmt.Errorf("after %v: %s lost its lease although replies were missing for only a quarter of the TTL",
			s.now-worldStart, h.name)
	}
	return nil
}

// checkRequests checks that a waiting standby sends each node about one request per TTL (rule 15),
// so that it notices when a quorum no longer answers.
func (s *simulation) checkRequests() error {
	const ttls = 10
	before := make([]int, len(s.places))
	for i, p := range s.places {
		before[i] = p.requests
	}
	h := s.holder()
	if err := s.run(ttls * s.opt.TTL); err != nil {
		return err
	}
	for i, p := range s.places {
		perNode := float64(p.requests-before[i]) / float64(len(p.links))
		if p == h || h != s.holder() || p.conflicts() {
			continue
		}
		// When a standby first sees the holder's key, the key expires in four fifths of the TTL or later.
		limit := 1.25*ttls*float64(s.opt.TTL)/float64(min(h.opt.TTL, p.opt.TTL)) + 5
		if p.astray {
			limit *= 10 // it keeps trying, and never reaches a quorum
		}
		if perNode > limit {
			return fmt.Errorf("standby %s sent each node %.0f requests in %d TTLs, want at most %.0f",
				p.name, perNode, ttls, limit)
		}
		if since := p.stateMachine.servers.sinceQuorum(p.local()); since > 2*p.opt.TTL && !p.astray {
			return fmt.Errorf("standby %s has received no replies from a quorum for %v, want at most two TTLs of %v",
				p.name, since, p.opt.TTL)
		}
	}
	return nil
}

// conflicts reports whether the settings of another candidate keep this one from contending.
func (p *place) conflicts() bool {
	return slices.ContainsFunc(p.stateMachine.nodes, func(q nodeView) bool { return q.settingsConflict != "" })
}

// checkEnd shuts down all candidates, and checks that no node still has a key.
func (s *simulation) checkEnd() error {
	for _, p := range s.places {
		p.stepDown(time.Hour)
	}
	if err := s.run(s.opt.StopBudget + s.opt.NodeTimeout); err != nil {
		return err
	}
	for _, n := range s.nodes {
		if owner := n.shown(s.now); owner != "" {
			return fmt.Errorf("after %v: %s still has the key %s", s.now-worldStart, n.name, s.tokens[owner])
		}
	}
	return nil
}

// chosenWorld returns the setting of -sim.world.
func chosenWorld(t *testing.T) setting {
	t.Helper()
	set, ok := worlds[*simWorld]
	if !ok {
		t.Fatalf("-sim.world=%s: must be one of %q", *simWorld, slices.Sorted(maps.Keys(worlds)))
	}
	return set
}

// TestSimulation runs many seeds. If a seed fails, it runs that seed again and prints the log.
func TestSimulation(t *testing.T) {
	set := chosenWorld(t)
	if *simSeed != 0 {
		t.Log("\n" + courseOf(*simSeed, set))
		return
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // a seed needs little memory
	began, cpu := time.Now(), cpuTime()
	var virtual time.Duration
	terms, proofs, seeds := 0, 0, 0
	for seed := *simFirst; seed < *simFirst+*simSeeds || time.Since(began) < *simFor; seed++ {
		s := newSimulation(seed, set)
		if err := s.runSeed(); err != nil {
			t.Fatalf("seed %d: %v\nreplay: go test ./pkg/redlock -run TestSimulation -v -sim.seed=%d -sim.world=%s\n%s",
				seed, err, seed, *simWorld, lastLines(courseOf(seed, set), 60))
		}
		virtual += s.now - worldStart
		terms += s.judge.terms
		proofs += s.judge.proofs
		seeds++
	}
	t.Logf("%d seeds from %d, %.0f virtual seconds, %d terms, %d second holders, %.0f virtual seconds in a second of CPU",
		seeds, *simFirst, virtual.Seconds(), terms, proofs, virtual.Seconds()/(cpuTime()-cpu).Seconds())
}

// TestOtherWorlds runs a few seeds of each world. In a world that breaks an assumption, the judge
// must report a violation. Otherwise a run without violations proves nothing.
func TestOtherWorlds(t *testing.T) {
	for name, set := range worlds {
		t.Run("world="+name, func(t *testing.T) {
			t.Parallel()
			broken := set.noQuarantine || set.goClock || set.swapTwo || set.lateRecord
			for seed := range max(*simSeeds/10, 20) {
				err := newSimulation(seed+1, set).runSeed()
				switch {
				case err != nil && broken:
					t.Logf("seed %d: %v", seed+1, err)
					return
				case err != nil:
					t.Fatalf("seed %d: %v\n%s", seed+1, err, lastLines(courseOf(seed+1, set), 60))
				}
			}
			if broken {
				t.Error("the judge reports no violation, although this world breaks an assumption")
			}
		})
	}
}

// TestSeedsReplay runs each seed twice. Both runs must be the same, so that a failure can be
// replayed.
func TestSeedsReplay(t *testing.T) {
	for seed := range uint64(5) {
		if a, b := courseOf(seed, setting{}), courseOf(seed, setting{}); a != b {
			t.Errorf("seed %d gives two different runs", seed)
		}
	}
}

// courseOf runs a seed and returns its log.
func courseOf(seed uint64, set setting) string {
	var out strings.Builder
	s := newSimulation(seed, set)
	s.log, s.detailed = func(line string) { out.WriteString(line + "\n") }, *simDetail
	if err := s.runSeed(); err != nil {
		fmt.Fprintln(&out, err)
	}
	return out.String()
}

func lastLines(text string, n int) string {
	lines := strings.Split(text, "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// cpuTime returns the CPU time that this process has used.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
