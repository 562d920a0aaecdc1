package redlock

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// tryAtOnce lets some candidates call TryAcquire at about the same time, on healthy nodes at random
// distances. It checks each result, and returns how long the slowest call took.
func (s *simulation) tryAtOnce(callers []*place) (took time.Duration, err error) {
	timeout, errs := s.opt.NodeTimeout, make([]error, len(callers))
	pending := len(callers)
	for i, p := range callers {
		s.in(s.within(timeout/200), func() {
			began := s.now
			p.afterStep = func() {
				if m := p.stateMachine; m.state == stateIdle || m.state == stateHolding {
					errs[i], took, p.afterStep = m.err, max(took, s.now-began), nil
					pending--
				}
			}
			p.step(event{kind: eventTry})
		})
	}
	if err := s.run(attemptTimeouts*timeout + timeout/20); err != nil { // the clocks run at different rates
		return 0, err
	}
	if pending > 0 {
		return 0, errors.New("a single call lasts for more than three node timeouts")
	}
	for _, err := range errs {
		if held, ok := errors.AsType[*HeldError](err); ok && (s.holder() == nil || s.holder().name != held.Holder) {
			return 0, fmt.Errorf("a single call names a holder that has no lease: %w", err)
		}
	}
	return took, nil
}

// spread gives each candidate another near node. It returns the longest round trip.
func (s *simulation) spread() (longest time.Duration) {
	timeout := s.opt.NodeTimeout
	for k, p := range s.places {
		for i, l := range p.links {
			l.oneWay, l.jitter = []time.Duration{timeout / 100, timeout / 12}[s.rng.IntN(2)], timeout/200
			if i == k {
				l.oneWay = time.Microsecond
			}
			longest = max(longest, 2*(l.oneWay+l.jitter))
		}
	}
	return longest
}

// releaseAll ends the lease, and waits until the lock is available.
func (s *simulation) releaseAll() error {
	for _, p := range s.places {
		p.step(event{kind: eventRelease, lease: p.stateMachine.token})
	}
	return s.run(s.opt.NodeTimeout)
}

// checkTries checks single calls: one of two wins an available lock, and a held lock is refused after
// one round trip (rule 11).
func (s *simulation) checkTries() error {
	s.freshPlaces(3)
	for _, callers := range []int{3, 2, 2} {
		trip := s.spread()
		if _, err := s.tryAtOnce(s.places[:callers]); err != nil {
			return err
		}
		h := s.holder()
		if h == nil && callers == 2 && s.size%2 == 1 { // otherwise they can tie again and again
			return errors.New("neither of two single calls wins an available lock")
		}
		if h != nil {
			took, err := s.tryAtOnce(s.others(h))
			if err != nil {
				return err
			}
			for _, p := range s.others(h) {
				if err := p.stateMachine.err; took > trip || !errors.Is(err, ErrHeld) {
					return fmt.Errorf("a held lock is refused after %v, want ErrHeld within %v: %w", took, trip, err)
				}
			}
		}
		if err := s.releaseAll(); err != nil {
			return err
		}
	}
	return nil
}

func TestSingleCallsThatTieAlmostAlwaysGetAWinner(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, callers, percent int
		fault                   func(*link)
	}{
		"three callers":                   {3, 3, 99, func(*link) {}},
		"five callers on five nodes":      {5, 5, 98, func(*link) {}},
		"two callers on four nodes":       {4, 2, 98, func(*link) {}},
		"two callers, and a node is down": {3, 2, 98, func(l *link) { l.refused = true }},
		"two callers, and a node is mute": {3, 2, 85, func(l *link) { l.cut = true }},
	} {
		t.Run(name, func(t *testing.T) {
			const rounds = 500
			s, won := newSimulation(1, setting{nodes: c.nodes}), 0
			s.freshPlaces(c.callers)
			for _, p := range s.places {
				c.fault(p.links[c.nodes-1])
			}
			for range rounds {
				s.spread()
				_, err := s.tryAtOnce(s.places)
				if s.holder() != nil {
					won++
				}
				if err := errors.Join(err, s.releaseAll()); err != nil {
					t.Fatal(err)
				}
			}
			t.Logf("%d of %d rounds had a winner", won, rounds)
			if won < rounds*c.percent/100 {
				t.Errorf("too few rounds had a winner, want %d %%", c.percent)
			}
		})
	}
}

// podlease exec --wait=0s contends like a standby, and leaves as soon as it sees a holder.
func TestCandidatesThatLeaveWhenTheySeeAHolderGetAWinner(t *testing.T) {
	for _, callers := range []int{2, 3} {
		const rounds = 500
		s, lost := newSimulation(1, setting{nodes: 3}), 0
		for range rounds {
			s.freshPlaces(callers)
			s.spread()
			for _, p := range s.places {
				p.afterStep = func() {
					if m := p.stateMachine; m.state != stateIdle && m.view(p.local()).Obstacle == HeldByOther {
						p.step(event{kind: eventLeave})
					}
				}
				p.step(event{kind: eventContend})
			}
			err := s.run(s.opt.TTL)
			if s.holder() == nil {
				lost++
			}
			if err := errors.Join(err, s.releaseAll()); err != nil {
				t.Fatal(err)
			}
		}
		if lost > 0 {
			t.Errorf("%d callers: %d of %d rounds had no winner", callers, lost, rounds)
		}
	}
}
