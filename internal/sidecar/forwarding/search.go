package forwarding

import (
	"time"

	"github.com/podlease/podlease/pkg/election"
)

// search decides how often a standby reads the holder's address. It hurries only while a new address
// can come at any moment. In a fault that lasts, all Pods with clients would otherwise overload the
// nodes, and delay the elections that those clients wait for.
type search struct {
	ttl, grace time.Duration

	holder   string        // the last holder that the candidate has named
	heldAt   time.Duration // when it last named one, or the start of the sidecar
	began    time.Duration // since when clients wait in vain for this holder
	soughtAt time.Duration // when a client last waited
}

// advance records the facts, and returns the time between two reads. seeking says that a client waits
// for the address.
func (s *search) advance(now time.Duration, l election.Leadership, seeking bool) time.Duration {
	held := l.Holder != ""
	// A standby also forgets the holder for a moment before each attempt, which is no new term.
	longVacancy := now > s.heldAt+s.ttl
	newTerm := held && (l.Holder != s.holder || longVacancy)
	// A client that gives up and returns at once continues the search.
	if newTerm || now > s.soughtAt+refreshInterval {
		s.began = now
	}
	if held {
		s.holder = l.Holder
		s.heldAt = now
	}
	if !seeking {
		return refreshInterval
	}
	s.soughtAt = now

	staysVacant := !held && longVacancy
	// No hand-over or fail-over takes so long: a firewall hides the holder, or its app does not listen.
	staysUnreachable := held && now > s.began+s.grace+2*s.ttl
	if l.State == election.StateNoQuorum || staysVacant || staysUnreachable {
		return slowInterval
	}
	return urgentInterval
}
