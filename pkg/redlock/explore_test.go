package redlock

import (
	"encoding/binary"
	"flag"
	"fmt"
	"hash/maphash"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"
)

var exploreSize = flag.Int("explore.size", 0, "how large the systems are: 1 takes a minute, 2 an hour and much memory")

// bounds limits an exploration. Every event happens at a whole second.
type bounds struct {
	name       string
	size       int             // it is explored only with this -explore.size or a larger one
	ttl        []time.Duration // by candidate
	stop       time.Duration
	quarantine time.Duration
	restarts   int   // how often a node restarts empty
	faults     int   // how many requests or replies are late or lost, and how often a candidate freezes
	attempts   []int // by candidate
}

// course is one state of the candidates and nodes. Several courses share a candidate, so change
// copies it first.
type course struct {
	now        time.Duration
	nodes      [3]memoryNode
	candidates []*explorer
	restarts   int
	faults     int
	highest    uint64 // the highest fencing token of any term
	wrong      string // the violated rule, or empty
	last       *happening
}

// happening is one step of a course.
type happening struct {
	before *happening
	who    string
	what   string
	node   int // 0 for none
}

// explorer is a candidate and its messages.
type explorer struct {
	name         string
	servers      servers
	stateMachine lockStateMachine
	messages     []message
	frozen       bool
	attempts     int    // how many attempts it may still make
	over         string // the lease that has ended
}

// message is a request on its way, or its reply.
type message struct {
	send
	late  bool // the request may reach the node at any time, or never
	done  bool // the node has executed it
	lost  bool // the reply is lost
	gone  bool // the candidate no longer waits for the reply
	reply Reply
}

func explore(b bounds) *course {
	c := &course{now: worldStart, restarts: b.restarts, faults: b.faults}
	for i := range c.nodes {
		c.nodes[i] = *newMemoryNode(i, c.now)
	}
	for k, ttl := range b.ttl {
		e := &explorer{name: "abc"[k : k+1], attempts: b.attempts[k]}
		e.servers = newServers([]string{"1", "2", "3"}, Options{
			TTL: ttl, StopBudget: b.stop, Quarantine: b.quarantine, Identity: e.name,
			RenewInterval: time.Second, NodeTimeout: time.Second,
		})
		e.stateMachine = *newLockStateMachine(&e.servers, "orders", Keys{Fence: "fence"})
		for i := range c.nodes { // the candidate knows the clocks of its nodes
			r, _ := c.nodes[i].execute(c.now, Request{Op: OpProbe, Quarantine: b.quarantine, Unseen: true}, nil)
			e.servers.answered(i, "fence", c.now, c.now, r)
		}
		c.candidates = append(c.candidates, e)
	}
	return c
}

// change copies the course and its candidate k, and lets f change them.
func (c *course) change(k int, what string, f func(*course, *explorer)) *course {
	n := *c
	n.last = &happening{before: c.last, what: what}
	if k < 0 {
		f(&n, nil)
		return &n
	}
	e := *c.candidates[k]
	e.servers.histories, e.servers.fences = slices.Clone(e.servers.histories), maps.Clone(e.servers.fences)
	m := &e.stateMachine
	m.servers, m.out, m.tally = &e.servers, output{}, map[Result]uint64{}
	m.nodes, m.ballot.votes = slices.Clone(m.nodes), slices.Clone(m.ballot.votes)
	for i := range m.nodes {
		m.nodes[i].releases = slices.Clone(m.nodes[i].releases)
	}
	e.messages = slices.Clone(e.messages)
	n.candidates = slices.Clone(c.candidates)
	n.candidates[k] = &e
	n.last.who = e.name
	f(&n, &e)
	return &n
}

// step does the work of a driver.
func (c *course) step(e *explorer, ev event) {
	for i := range ev.random { // each attempt has its own token; all its digits are the same
		ev.random[i] = byte(17 * (1 + 4*int(e.name[0]-'a') + e.attempts))
	}
	out := e.stateMachine.step(c.now, ev)
	for _, s := range out.sends {
		s.request.NotAfter = 0 // without rule 12, the nodes accept late requests too
		e.messages = append(e.messages, message{send: s})
	}
	for _, t := range out.changes {
		if !slices.Contains(transitions, t) {
			c.wrong = e.stateMachine.err.Error()
		}
		if t.to == stateHolding {
			if f := e.stateMachine.ballot.proposal; f <= c.highest {
				c.wrong = "a term has no higher fencing token than all earlier terms"
			} else {
				c.highest = f
			}
			c.step(e, event{kind: eventKeep})
		}
	}
	c.judge(e)
}

// judge checks the rules after a step of e.
func (c *course) judge(e *explorer) {
	m := &e.stateMachine
	holding := m.holding(c.now)
	switch {
	case m.wake <= c.now:
		c.wrong = "a state machine sets its timer to a time in the past"
	case holding && e.over == m.token:
		c.wrong = "a candidate is active again under a lease that ended"
	}
	for _, o := range c.candidates {
		if holding && o.name != e.name && o.stateMachine.holding(c.now) {
			c.wrong = "two candidates hold the lock"
		}
	}
}

// next calls visit with every course that can follow this one.
func (c *course) next(visit func(*course)) {
	busy := false // an event must happen before time passes
	for k, e := range c.candidates {
		busy = c.deliveries(k, e, visit) || busy
		if e.frozen {
			visit(c.change(k, "thaws", func(_ *course, e *explorer) { e.frozen = false }))
			continue
		}
		if e.stateMachine.wake <= c.now {
			busy = true
			visit(c.change(k, "is woken", func(n *course, e *explorer) { n.step(e, event{kind: eventTick}) }))
		}
		c.commands(k, e, visit)
	}
	for i := range c.nodes {
		if c.restarts > 0 {
			visit(c.change(-1, "restart of node", func(n *course, _ *explorer) {
				n.last.node = i + 1
				n.restarts--
				n.nodes[i].restart(n.now, false)
			}))
		}
	}
	if !busy {
		visit(c.change(-1, "a second passes", func(n *course, _ *explorer) {
			n.now += time.Second
			for k, e := range n.candidates {
				m := &e.stateMachine
				if !e.frozen && m.state == stateContending && c.now > m.attempt.takesBegan+attemptTimeouts*time.Second {
					n.wrong = "an attempt without a quorum does not end"
				}
				if m.state == stateIdle && m.token != "" && e.over != m.token {
					copied := *e
					copied.over = m.token
					n.candidates = slices.Clone(n.candidates)
					n.candidates[k] = &copied
				}
			}
		}))
	}
}

// commands visits the courses in which the candidate gets a command, or freezes.
func (c *course) commands(k int, e *explorer, visit func(*course)) {
	m := &e.stateMachine
	if m.state == stateIdle && m.token == "" && e.attempts > 0 {
		visit(c.change(k, "tries to acquire the lock", func(n *course, e *explorer) {
			n.step(e, event{kind: eventTry})
			e.attempts--
		}))
	}
	if m.token != "" && (m.state == stateHolding || m.state == stateIdle) {
		visit(c.change(k, "releases the lease", func(n *course, e *explorer) {
			n.step(e, event{kind: eventRelease, lease: m.token})
		}))
	}
	if c.faults > 0 {
		visit(c.change(k, "freezes", func(n *course, e *explorer) {
			n.faults--
			e.frozen = true
		}))
	}
}

// deliveries visits the courses in which a message of the candidate arrives, is late, or is lost.
// Messages in time arrive in order. Candidates reach a node in any order.
func (c *course) deliveries(k int, e *explorer, visit func(*course)) (busy bool) {
	for j := range e.messages {
		g := &e.messages[j]
		switch {
		case g.done && !g.lost && !g.gone:
			if !e.frozen && !busy {
				busy = true
				visit(c.change(k, "gets the reply of node", func(n *course, e *explorer) { n.hear(e, j, nil) }))
			}
		case !g.gone && !e.frozen && c.now >= g.until:
			if !busy {
				busy = true
				visit(c.change(k, "stops waiting for node", func(n *course, e *explorer) { n.hear(e, j, errNoAnswer) }))
			}
		case g.done:
		case g.late:
			visit(c.change(k, "reaches, with a late request, node", func(n *course, e *explorer) { n.execute(e, j) }))
		case !busy:
			busy = true
			visit(c.change(k, "reaches node", func(n *course, e *explorer) {
				if n.execute(e, j); !e.frozen {
					n.hear(e, j, nil)
				}
			}))
			if c.faults > 0 {
				visit(c.change(k, "does not yet reach node", func(n *course, e *explorer) {
					n.faults--
					n.last.node = e.messages[j].node + 1
					e.messages[j].late = true
				}))
				visit(c.change(k, "reaches, but gets no reply from, node", func(n *course, e *explorer) {
					n.faults--
					n.execute(e, j)
					e.messages[j].lost = true
				}))
			}
		}
	}
	return busy
}

// execute lets a node execute request j.
func (c *course) execute(e *explorer, j int) {
	g := &e.messages[j]
	c.last.node = g.node + 1
	g.done = true
	g.reply, _ = c.nodes[g.node].execute(c.now, g.request, func(Notice) {})
	if g.gone {
		e.messages = slices.Delete(e.messages, j, j+1)
	}
}

// hear gives the candidate the reply to request j, or the error.
func (c *course) hear(e *explorer, j int, err error) {
	g := e.messages[j]
	c.last.node = g.node + 1
	if e.messages[j].gone = true; g.done {
		e.messages = slices.Delete(e.messages, j, j+1)
	}
	if err != nil {
		g.reply = Reply{}
	}
	c.step(e, event{kind: eventReply, sent: g.send, reply: g.reply, err: err})
}

// encoder writes a course as a key that is equal for equivalent courses. It writes times relative
// to now, and the order of the fencing tokens instead of their values. The order of the nodes has
// no effect.
type encoder struct {
	out    []byte
	now    time.Duration
	fences []uint64
}

func (w *encoder) put(values ...int) {
	for _, v := range values {
		w.out = binary.AppendVarint(w.out, int64(v))
	}
}

// time writes times relative to now, within limits.
func (w *encoder) time(ts ...time.Duration) {
	for _, t := range ts {
		w.put(int(min(max(t-w.now, -6*time.Second), time.Minute) / time.Millisecond))
	}
}

// fence writes the rank of a fencing token, and whether the next higher one is greater by 1.
func (w *encoder) fence(f uint64) {
	i, _ := slices.BinarySearch(w.fences, f)
	next := i+1 < len(w.fences) && w.fences[i+1] == f+1
	w.put(i, flag01(next))
}

func (w *encoder) token(t string) {
	w.out = append(append(w.out, '.'), t[:min(len(t), 1)]...)
}

// flags writes up to eight flags as one number.
func (w *encoder) flags(fs ...bool) {
	n := 0
	for _, f := range fs {
		n = 2*n + flag01(f)
	}
	w.put(n)
}

func flag01(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (c *course) numbers() []uint64 {
	f := []uint64{0, c.highest, uint64(c.nodes[0].clock.read(c.now).Microseconds())}
	for i := range c.nodes {
		f = append(f, c.nodes[i].fence)
	}
	for _, e := range c.candidates {
		f = append(f, e.stateMachine.ballot.proposal, e.servers.fences["fence"])
		for i := range c.nodes {
			f = append(f, e.stateMachine.ballot.votes0(i).fence, e.stateMachine.nodes[i].take.fence)
		}
		for _, g := range e.messages {
			f = append(f, g.request.Fence, g.reply.Fence)
		}
	}
	slices.Sort(f)
	return slices.Compact(f)
}

// votes0 returns the vote of node i, or no vote before the first attempt.
func (b *ballot) votes0(i int) vote {
	if i < len(b.votes) {
		return b.votes[i]
	}
	return vote{}
}

var hashSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func (c *course) key() [2]uint64 {
	w := &encoder{now: c.now, fences: c.numbers()}
	w.put(c.restarts, c.faults)
	w.fence(c.highest)
	for _, e := range c.candidates {
		m := &e.stateMachine
		b, a, r := &m.ballot, &m.attempt, &m.renewal
		w.put(int(m.state), e.attempts, b.quorum)
		w.flags(e.frozen, b.wasHolding, b.dead, a.awaitsLate, r.keeping, r.running, e.over != "" && e.over == m.token)
		w.token(m.token)
		w.time(a.takesBegan, a.awaitsLateUntil, a.retryAt, r.nextAt, r.began)
		w.fence(b.proposal)
		w.fence(e.servers.fences["fence"])
	}
	var columns [3]string
	for i := range c.nodes {
		columns[i] = c.column(i, w.fences)
	}
	slices.Sort(columns[:])
	for _, s := range columns {
		w.out = append(w.out, s...)
	}
	return [2]uint64{maphash.Bytes(hashSeeds[0], w.out), maphash.Bytes(hashSeeds[1], w.out)}
}

// column encodes the state of node i, and all that the candidates know about it.
func (c *course) column(i int, fences []uint64) string {
	w, n := &encoder{now: c.now, fences: fences}, &c.nodes[i]
	if w.token(n.shown(c.now)); n.owner != "" {
		w.time(n.expires - n.clock.offset + worldStart)
	}
	w.time(n.started - n.clock.offset + worldStart)
	w.fence(n.fence)
	for _, e := range c.candidates {
		t, v, s := &e.stateMachine.nodes[i].take, e.stateMachine.ballot.votes0(i), &e.servers.histories[i]
		w.flags(t.pending, t.again, t.err != nil, t.lost, v.serverID == n.serverID, s.serverID == n.serverID)
		w.put(int(t.outcome))
		w.token(t.refusedBy)
		w.fence(t.fence)
		w.fence(v.fence)
		w.time(max(v.until, c.now), s.since)
		for _, r := range e.stateMachine.nodes[i].releases {
			w.token(r.token)
			w.flags(r.err != nil, r.take.pending, r.take.mayHold(), r.notice != "")
			w.time(r.retryAt, r.expires)
		}
		for _, g := range e.messages {
			if g.node != i {
				continue
			}
			w.put(int(g.request.Op[0]), int(g.reply.Outcome)) // each operation has another first letter
			w.token(g.request.Token)
			w.flags(g.late, g.done, g.lost, g.gone)
			w.flags(g.request.HaveVote, g.request.MatureServerID == n.serverID)
			w.flags(g.reply.ServerID == n.serverID, g.reply.InQuarantine)
			w.time(g.at, g.until)
			w.fence(g.request.Fence)
			w.fence(g.reply.Fence)
		}
		w.out = append(w.out, '|')
	}
	return string(w.out)
}

// story lists the steps that led to this course.
func (c *course) story() string {
	var lines []string
	for h := c.last; h != nil; h = h.before {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s %d", h.who, h.what, h.node)))
	}
	slices.Reverse(lines)
	return strings.Join(lines, "\n")
}

// search visits all courses, the shortest first, and returns the first that violates a rule.
func (c *course) search() (states int, wrong *course) {
	seen := map[[2]uint64]struct{}{c.key(): {}}
	for level := []*course{c}; len(level) > 0; {
		var next []*course
		for _, from := range level {
			from.next(func(n *course) {
				if n.wrong != "" && wrong == nil {
					wrong = n
				}
				key := n.key()
				if _, known := seen[key]; !known {
					seen[key] = struct{}{}
					next = append(next, n)
				}
			})
			if wrong != nil {
				return len(seen), wrong
			}
		}
		level = next
	}
	return len(seen), nil
}

// TestExploration checks the rules in every possible course of a small system.
func TestExploration(t *testing.T) {
	t.Parallel() // with the mutants, which run in other processes
	s := time.Second
	two, three := []time.Duration{2 * s, 2 * s}, []time.Duration{2 * s, 2 * s, 2 * s}
	for _, b := range []bounds{
		{name: "split votes", ttl: two, attempts: []int{1, 1}},
		{name: "a restart", ttl: two, restarts: 1, attempts: []int{1, 1}, size: 1},
		{name: "a fault", ttl: two, faults: 1, attempts: []int{1, 1}, size: 1},
		{name: "a restart and another attempt", ttl: two, restarts: 1, attempts: []int{1, 2}, size: 2},
		{name: "a restart and a fault", ttl: two, restarts: 1, faults: 1, attempts: []int{1, 1}, size: 2},
		{name: "three candidates", ttl: three, attempts: []int{1, 1, 1}, size: 2},
	} {
		t.Run(b.name, func(t *testing.T) {
			if b.size > *exploreSize {
				t.Skipf("runs with -explore.size=%d", b.size)
			}
			b.stop, b.quarantine = s/2, 3*s
			began := cpuTime()
			states, wrong := explore(b).search()
			if wrong != nil {
				t.Fatalf("%s:\n%s", wrong.wrong, wrong.story())
			}
			t.Logf("%d states, %v of CPU", states, (cpuTime() - began).Round(time.Millisecond))
		})
	}
}

// TestQuorumsShareANode checks rule 20: if one list of nodes has one node more than the other,
// every quorum of the one shares a node with every quorum of the other.
func TestQuorumsShareANode(t *testing.T) {
	for a := uint(1); a < 1<<6; a++ {
		for b := uint(1); b < 1<<6; b++ {
			added := a&b == a && bits.OnesCount(b) == bits.OnesCount(a)+1
			if (a == b || added) && apart(a, b) {
				t.Errorf("lists %b and %b have quorums without a common node", a, b)
			}
		}
	}
	if !apart(0b00111, 0b11001) || !apart(0b00111, 0b11111) {
		t.Error("lists that differ by two nodes always share a node, want quorums without a common node")
	}
}

// apart reports whether both lists, as sets of bits, have a quorum without a common node.
func apart(a, b uint) bool {
	onlyA, onlyB, both := bits.OnesCount(a&^b), bits.OnesCount(b&^a), bits.OnesCount(a&b)
	needA := max(0, Quorum(bits.OnesCount(a))-onlyA)
	needB := max(0, Quorum(bits.OnesCount(b))-onlyB)
	return needA+needB <= both
}
