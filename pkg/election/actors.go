package election

import (
	"time"

	"github.com/podlease/podlease/internal/candidate"
)

// seeActors tells the state machine which actors have begun or ended. Any step may release the
// lease, so the state machine must not wait for the loop to learn this. It needs the mutex.
func (c *Candidate) seeActors(now time.Duration) {
	for actor, acts := range [...]bool{
		candidate.Work:      c.working,
		candidate.Command:   c.cfg.Commands != nil && c.cfg.Commands.Live(),
		candidate.Forwarder: c.cfg.Forwarder != nil && c.cfg.Forwarder.Passing(),
	} {
		if a := candidate.Actor(actor); acts != c.stateMachine.Acts(a) {
			seen := candidate.Event{Kind: candidate.ActorSeen, Actor: a, Acts: acts}
			c.effects = append(c.effects, c.stateMachine.Step(now, seen)...)
		}
	}
}
