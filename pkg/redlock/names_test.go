package redlock

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// freshPlaces replaces all candidates by n new ones, which do not contend yet.
func (s *simulation) freshPlaces(n int) {
	for _, p := range s.places {
		p.kill()
	}
	s.places, s.candidates = nil, nil
	for i := range n {
		s.addPlace("vwxyz"[i:i+1], s.nodes[:s.size], s.opt)
		s.places[i].paused = true
	}
}

// checkMovedNames moves one to three names to new servers, while the old ones run. That breaks an
// assumption, so two candidates may be active. If they share a node, that must end (rule 28).
func (s *simulation) checkMovedNames() error {
	ttl := s.opt.TTL
	s.freshPlaces(2 + s.rng.IntN(3))
	s.judge.lenient = true
	for _, p := range s.places {
		if ttl > time.Second && s.rng.IntN(4) == 0 {
			p.opt.TTL, p.opt.RenewInterval, p.opt.StopBudget = ttl/2, ttl/10, p.opt.StopBudget/2
			p.start()
		}
		p.paused = false
		p.contend()
	}
	s.in(ttl/2, s.moveNames)
	if s.rng.IntN(4) == 0 {
		s.calm = false
		s.in(ttl, s.strike)
	}
	for end, second := s.now+s.opt.Quarantine+3*ttl, s.judge.terms+2; s.now < end && s.judge.terms < second; {
		if err := s.run(ttl / 2); err != nil {
			return err
		}
	}
	s.heal()
	w := &holderWatch{simulation: s, since: map[[2]string]time.Duration{}, ended: map[*place]proof{}}
	for _, p := range s.places {
		p.afterStep = func() { w.checkFormerHolder(p) }
	}
	// One holder must remain, for longer than a proof takes.
	for began, quiet := s.now, s.now; s.now < quiet+3*ttl; {
		if w.checkPairs() || s.holder() == nil {
			quiet = s.now
		}
		if s.now > began+s.opt.Quarantine+30*ttl {
			return fmt.Errorf("after %v: the lock does not settle on one holder", s.now-worldStart)
		}
		if err := s.run(ttl / 10); err != nil {
			return err
		}
	}
	return nil
}

// moveNames starts the new servers. Each candidate gets the new answers at once, late or never. Its
// connections stay, unless it restarts. The holder then misses some of the other nodes for a while.
func (s *simulation) moveNames() {
	ttl, holder := s.opt.TTL, s.holder()
	order, moved := s.rng.Perm(s.size), min([]int{1, 1, 2, 3}[s.rng.IntN(4)], s.size)
	for _, i := range order[:moved] {
		server := s.addNode()
		server.clock = clock{offset: s.within(2 * time.Second), rate: s.rate()}
		server.restart(s.now, false)
		s.note("-- the name of node %d moves to %s", i+1, server.name)
		for _, p := range s.places {
			stale := []time.Duration{0, 0, s.within(8 * ttl), time.Hour}[s.rng.IntN(4)]
			s.in(stale, func() { p.links[i].answer = server })
		}
	}
	for _, p := range s.others(holder) {
		s.in(1+s.within(ttl), func() {
			p.kill()
			p.restart()
		})
	}
	if holder != nil {
		for _, i := range order[moved:max(moved, Quorum(s.size))] {
			holder.links[i].cut = true
		}
	}
}

// holderWatch checks rule 28 while all messages arrive.
type holderWatch struct {
	*simulation
	since map[[2]string]time.Duration // when two tokens first were holders on a shared node
	ended map[*place]proof
}

// proof is the token of a second holder, and the servers that had it when a lease ended.
type proof struct {
	token   string
	servers []*memoryNode
}

// checkPairs reports whether two holders share a node, and fails if that lasts.
func (w *holderWatch) checkPairs() (found bool) {
	for _, p := range w.places {
		for _, o := range w.others(p) {
			pair := [2]string{p.stateMachine.token, o.stateMachine.token}
			if p.stateMachine.state != stateHolding || len(w.renewedAt(p, pair[1])) == 0 {
				continue
			}
			found = true
			if since, ok := w.since[pair]; !ok {
				w.since[pair] = w.now
			} else if w.now-since > 3*max(p.opt.TTL, o.opt.TTL)-w.opt.TTL/5 { // the checks have gaps
				w.judge.fail(w.world, "%s and %s stay holders although they share a node", p.name, o.name)
			}
		}
	}
	return found
}

// renewedAt returns the servers of p on which a holder keeps this token.
func (w *holderWatch) renewedAt(p *place, token string) (servers []*memoryNode) {
	for _, o := range w.places {
		if o.stateMachine.state != stateHolding || o.stateMachine.token != token {
			continue
		}
		for i, l := range p.links {
			if l.node == o.links[i].node && l.node.shown(w.now) == token {
				servers = append(servers, l.node)
			}
		}
	}
	return servers
}

// checkFormerHolder checks what a candidate does after it has found a second holder.
func (w *holderWatch) checkFormerHolder(p *place) {
	m := p.stateMachine
	for _, t := range m.out.changes {
		if t.when == causeLost && errors.Is(m.err, ErrSecondHolder) {
			token := m.secondHolder().token
			w.ended[p] = proof{token, w.renewedAt(p, token)}
			if slices.ContainsFunc(p.links, func(l *link) bool { return l.answer != nil && l.answer != l.node }) {
				w.judge.fail(w.world, "%s keeps its connection to a replaced server", p.name)
			}
		}
		last := w.ended[p]
		known := func(n *memoryNode) bool { return slices.Contains(last.servers, n) }
		if t.to == stateContending && slices.ContainsFunc(w.renewedAt(p, last.token), known) {
			w.judge.fail(w.world, "%s contends while the second holder renews its lease", p.name)
		}
	}
}
