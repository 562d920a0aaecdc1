package redlock

import (
	"slices"
	"time"
)

// Each scene combines faults in the one order that could break a rule. Only their times are random.
// Single random faults hardly ever happen in such an order.
var scenes = []fault{
	{name: "holder freezes while it sends, and is then cut off", weight: 2, do: cutAfterFreeze},
	{name: "slow election, and the new holder is cut off", weight: 2, do: slowElection},
	{name: "holder is cut off, then a majority restarts", weight: 2, do: cutThenRestart},
	{name: "a majority restarts while a candidate rests", weight: 1, do: restartDuringRest},
	{name: "node loses its vote twice", weight: 1, do: loseVoteTwice},
	{name: "contender resumes with an expired vote", weight: 1, do: resumeWithExpiredVote},
	{name: "all names lead to one server", weight: 1, do: leadToOneServer},
	{name: "holder is cut off together with one node", weight: 1, do: cutWithOneNode},
	{name: "contender gets its last vote in a retry, and is cut off", weight: 1, do: winInRetry},
	{name: "holder with the longest TTL is cut off, then all nodes restart", weight: 1, do: restartUnderLongLease},
	{name: "renewals reach one node long after a hand-over", weight: 1, do: renewLate},
}

// others returns all candidates except p.
func (s *simulation) others(p *place) []*place {
	var out []*place
	for _, o := range s.places {
		if o != p {
			out = append(out, o)
		}
	}
	return out
}

// alone keeps other faults away from a scene in the worlds that favour one scene.
func (s *simulation) alone(lasting time.Duration) {
	if s.set.favour != "" {
		s.quiet = s.now + lasting
	}
}

// cutAfterFreeze freezes a holder during a renewal. The holder handles the replies late, and
// receives no more of them.
func cutAfterFreeze(s *simulation) func() {
	h, ttl := s.holder(), s.opt.TTL
	if h == nil {
		return nil
	}
	s.alone(2 * ttl)
	// Before the last request of a renewal, a quorum of replies is on its way.
	h.freezeAt = []int{len(h.links), 1 + s.rng.IntN(2*s.size)}[s.rng.IntN(2)]
	s.later(ttl/5+s.within(ttl), h.name+" thaws, and is cut off", func() {
		h.unfreeze()
		h.cutOff(true)
	})
	return func() {
		h.unfreeze()
		s.later(ttl, h.name+" is connected again", func() { h.cutOff(false) })
	}
}

// slowElection makes one node answer much earlier than the others, and cuts off the new holder.
func slowElection(s *simulation) func() {
	if h := s.holder(); h != nil {
		h.stepDown(s.opt.TTL)
	}
	var winner *place
	s.elected = func(p *place) {
		winner = p
		p.cutOff(true)
	}
	first := s.node()
	for _, n := range s.nodes[:s.size] {
		n.frozen = n != first
	}
	s.later(s.within(s.opt.TTL*3/50), "the nodes thaw", func() {
		for _, n := range s.nodes[:s.size] {
			n.thaw()
		}
	})
	return func() {
		s.elected = nil
		s.later(s.opt.TTL, "the new holder is connected again", func() {
			if winner != nil {
				winner.cutOff(false)
			}
		})
	}
}

// cutThenRestart cuts off the holder, and restarts a majority of the nodes without their data. The
// holder cannot set its keys again.
func cutThenRestart(s *simulation) func() {
	h := s.holder()
	if h == nil {
		return nil
	}
	h.cutOff(true)
	s.later(s.within(s.opt.TTL/4)+1, "a majority restarts empty", func() {
		for _, n := range s.nodes[s.size-Quorum(s.size) : s.size] {
			s.restart(n)
		}
	})
	return func() { h.cutOff(false) }
}

// restartDuringRest lets a candidate send nothing for longer than a quarantine. Shortly before it
// contends again, the holder is cut off and a majority restarts without its data.
func restartDuringRest(s *simulation) func() {
	h, p, ttl := s.holder(), s.place(), s.opt.TTL
	if h == nil || p == h {
		return nil
	}
	rest := s.opt.Quarantine + ttl + s.within(ttl)
	s.alone(rest + ttl)
	p.stepDown(rest)
	s.later(rest-s.within([]time.Duration{ttl, rest}[s.rng.IntN(2)]), "the holder is cut off", func() {
		if heal := cutThenRestart(s); heal != nil {
			s.later(2*ttl, "the holder is connected again", heal)
		}
	})
	return nil
}

// loseVoteTwice makes one node lose two votes: the holder's vote expires there, the node votes for
// a contender, and it restarts without that vote. The holder then reaches the node again, while the
// contender waits for a second node, where the holder can no longer renew its vote.
func loseVoteTwice(s *simulation) func() {
	h, p, ttl := s.holder(), s.place(), s.opt.TTL
	if h == nil || p == h || s.size != 3 || len(h.links) != 3 || len(p.links) != 3 {
		return nil
	}
	order := s.rng.Perm(3)
	lost, contested, kept := order[0], order[1], order[2]
	s.alone(ttl * 7 / 2)
	for _, o := range s.others(h) {
		o.stepDown(3 * ttl)
	}
	h.links[lost].refused = true // so that no request is under way when the holder reaches the node again
	// The holder must get the lost vote before its lease ends, which is a stop budget and the drift early.
	early := h.opt.StopBudget + ttl*3/100 + s.within(ttl/100)
	s.later(ttl*6/5, "the holder reaches only one node", func() {
		h.links[contested].refused = true
		free := max(ttl-(s.now-h.links[contested].lastTake), early+1)
		s.later(free-early, "a contender reaches one node", func() {
			p.links[kept].cut, p.links[contested].cut, p.paused = true, true, false
			p.contend()
		})
		s.later(free-early+ttl/100, "the node restarts, and the holder reaches it again", func() {
			s.restart(s.nodes[lost])
			h.links[lost].refused = false
			h.do(event{kind: eventRenew})
		})
		s.later(free, "the contender reaches a second node", func() { p.links[contested].cut = false })
	})
	s.later(ttl*3, "all candidates reach all nodes again", func() {
		h.links[contested].refused = false
		p.cutOff(false)
	})
	return nil
}

// resumeWithExpiredVote freezes a contender after its first vote, while other candidates hold the
// lock. The contender then thaws, and reaches a node that the others could not reach.
func resumeWithExpiredVote(s *simulation) func() {
	h, ttl := s.holder(), s.opt.TTL
	if h == nil || s.size != 3 {
		return nil
	}
	rivals := s.others(h)
	late := rivals[s.rng.IntN(len(rivals))]
	s.alone(ttl * 4)
	order := s.rng.Perm(3)
	unseen, first := order[0], order[1]
	for _, o := range s.others(late) {
		o.links[unseen].cut = true
	}
	late.freezeAt = 2 + s.rng.IntN(2)
	h.stepDown(ttl / 2)
	end := ttl*3/2 + s.within(ttl)
	s.later(end, "the other candidates release the lock", func() {
		late.links[first].cut = true
		for _, o := range s.others(late) {
			o.stepDown(3 * ttl)
		}
	})
	s.later(end+s.opt.StopBudget+s.within(ttl/20), late.name+" thaws", late.unfreeze)
	s.later(end+ttl, "all candidates reach all nodes again", func() {
		for _, o := range s.places {
			o.cutOff(false)
		}
	})
	return nil
}

// leadToOneServer restarts a candidate for which all names lead to one server, because of stale DNS
// or a load balancer. That server has no key of the holder.
func leadToOneServer(s *simulation) func() {
	h, p, ttl := s.holder(), s.place(), s.opt.TTL
	if h == nil || p == h {
		return nil
	}
	for _, o := range s.places {
		o.links[0].cut = true
	}
	s.later(ttl*6/5, "a candidate restarts, and all names lead it to one server", func() {
		p.kill()
		p.resolve(true)
		p.cutOff(false)
		p.restart()
	})
	s.later(ttl*2, "all candidates reach the node again", func() {
		for _, o := range s.places {
			o.cutOff(false)
		}
	})
	s.later(ttl*3, "the candidate restarts with the right addresses", func() {
		p.kill()
		p.resolve(false)
		p.restart()
	})
	return nil
}

// cutWithOneNode splits the network: the holder reaches only one node, and no other candidate
// reaches that node.
func cutWithOneNode(s *simulation) func() {
	h, ttl := s.holder(), s.opt.TTL
	if h == nil || s.size < 3 {
		return nil
	}
	s.alone(2 * ttl)
	kept := s.rng.IntN(s.size)
	h.cutOff(true)
	for _, p := range s.places {
		p.links[kept].cut = p != h
	}
	s.later(2*ttl, "all candidates reach all nodes again", func() {
		for _, p := range s.places {
			p.cutOff(false)
		}
	})
	return nil
}

// winInRetry gives a contender one vote too few. It gets the last vote only when it asks again, and
// is then cut off. So its keys expire at different times, and the early ones free a quorum.
func winInRetry(s *simulation) func() {
	p, ttl := s.place(), s.opt.TTL
	if s.size < 3 {
		return nil
	}
	free := s.opt.StopBudget + ttl/10 // the holder has released the lease by then
	s.alone(free + 2*ttl)
	for _, o := range s.places {
		o.stepDown(free + ttl/2)
	}
	order := s.rng.Perm(len(p.links))
	early, last := order[:Quorum(len(order))-1], order[Quorum(len(order))-1]
	s.later(free, "a contender reaches too few nodes", func() {
		for i, l := range p.links {
			l.cut = !slices.Contains(early, i)
		}
		s.elected = func(*place) { p.cutOff(true) }
		p.paused = false
		p.contend()
	})
	s.later(free+p.opt.NodeTimeout/2+s.within(p.opt.NodeTimeout*3/2), "it reaches only another node", func() {
		p.cutOff(true)
		p.links[last].cut = false
	})
	s.later(free+2*ttl, "it reaches all nodes again", func() {
		s.elected = nil
		p.cutOff(false)
	})
	return nil
}

// restartUnderLongLease cuts off a holder with the longest TTL, and restarts all nodes without their
// data. No key then shows that TTL to the other candidates, which contend again at once.
func restartUnderLongLease(s *simulation) func() {
	h, ttl := s.holder(), s.opt.TTL
	if h == nil {
		return nil
	}
	if h.opt.TTL < ttl {
		h.stepDown(ttl)
		return nil
	}
	s.alone(ttl)
	h.cutOff(true)
	for _, n := range s.nodes {
		s.restart(n)
	}
	for _, o := range s.others(h) {
		o.stepDown(s.within(ttl / 10))
	}
	s.later(ttl, "the holder is connected again", func() { h.cutOff(false) })
	return nil
}

// renewLate delays the holder's requests to one node, by almost as much as its key there survives. The
// next holder then sees how that key is renewed.
func renewLate(s *simulation) func() {
	h := s.holder()
	if h == nil {
		return nil
	}
	l, ttl := h.links[s.rng.IntN(s.size)], h.opt.TTL
	s.alone(3 * ttl)
	l.oneWay = ttl * 3 / 4
	s.later(ttl, "the holder steps down", func() { h.stepDown(2 * ttl) })
	s.later(2*ttl, "its link is fast again", func() { l.oneWay = time.Microsecond })
	return nil
}

// resolve makes each name lead to its own server, or all names to the first server if astray.
func (p *place) resolve(astray bool) {
	p.astray = astray && p.sim.size > 1
	for i, l := range p.links {
		if l.node = p.list[i]; astray {
			l.node = p.list[0]
		}
	}
}
