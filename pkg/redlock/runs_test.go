package redlock

import (
	"fmt"
	"time"
)

// In the worlds with runs, each candidate does one run of scheduled work after another, as Jobs do.
// All candidates have the same list of runs, and each run must succeed only once (rule 21).

// schedule gives the candidate its next run if it knows that the last one has succeeded. A new
// process does the next run.
func (p *place) schedule() {
	if !p.sim.set.runs {
		return
	}
	if p.ranOnce || p.stateMachine.ranError() != nil {
		p.kill()
		p.start()
		p.ranOnce = false
		p.run++
	}
	p.stateMachine.keys.Run = fmt.Sprint("run ", p.run)
}

// work does the run while the candidate holds the lease. Some runs fail.
func (p *place) work() {
	s, life, lease := p.sim, p.life, p.stateMachine.token
	if !s.set.runs || p.stateMachine.state != stateHolding {
		return
	}
	if at, done := s.succeeded[p.run]; done && !s.forgot(at) {
		s.judge.fail(s.world, "%s begins run %d again, which succeeded after %v", p.name, p.run, at-worldStart)
	}
	s.in(s.within(s.opt.TTL), func() {
		p.whenAwake(life, func() {
			p.step(event{kind: eventTick})
			if s.calm || p.activity.ending || p.stateMachine.state != stateHolding || p.stateMachine.token != lease {
				return
			}
			if s.rng.IntN(4) == 0 {
				p.step(event{kind: eventRelease, lease: lease})
				return
			}
			p.succeed(lease)
		})
	})
}

// forgot reports whether nodes that restarted empty may have forgotten a run that succeeded at this
// time. Until a quarantine is over, they grant no new lease, so this does no harm.
func (s *simulation) forgot(at time.Duration) bool {
	return s.emptied >= at && s.now >= at+s.opt.Quarantine*97/100
}

// succeed records the run, and releases the lease when a quorum has confirmed the record, or after
// a TTL.
func (p *place) succeed(lease string) {
	s, life, began := p.sim, p.life, p.sim.now
	release := func() {
		p.whenAwake(life, func() {
			if p.stateMachine.token == lease {
				p.afterStep = nil
				p.step(event{kind: eventRelease, lease: lease})
			}
		})
	}
	confirmed := func() {
		s.succeeded[p.run], p.ranOnce, p.afterStep = began, true, nil
		s.note("%s: run %d has succeeded", p.name, p.run)
	}
	if s.set.lateRecord {
		key := p.stateMachine.keys.Run
		confirmed()
		release()
		for _, l := range p.links {
			s.in(3*l.trip(s.world), func() { l.node.record(key, p.name) }) // it follows the reply to the release
		}
		return
	}
	p.afterStep = func() {
		if p.stateMachine.token == lease && p.stateMachine.recorded(p.stepped) {
			confirmed()
			s.at(s.now, release)
		}
	}
	s.in(s.opt.TTL, release)
	p.step(event{kind: eventRecord, lease: lease, record: p.name})
}
