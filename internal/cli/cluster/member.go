package cluster

import (
	"iter"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// Member is a candidate with the answer of its sidecar. If the sidecar has not answered, the methods
// use the Pod's labels and annotations.
type Member struct {
	Candidate

	Answer Answer
}

// Answered reports whether the sidecar has answered.
func (m Member) Answered() bool { return m.Answer.Err == nil }

// IsActive reports what the sidecar has answered, or else what the role label says.
func (m Member) IsActive() bool {
	if m.Answered() {
		return m.Answer.Active
	}
	return m.Label() == annotations.RoleActive
}

// IsStandby is the opposite of IsActive.
func (m Member) IsStandby() bool { return !m.IsActive() }

// IsSilent reports whether the sidecar may run, but has not answered. The Pod may then be active.
func (m Member) IsSilent() bool { return !m.Answered() && m.NotRunning() == "" }

// HasIdentity reports whether other candidates know the Pod by this name.
func (m Member) HasIdentity(identity string) bool {
	if m.Answered() {
		return identity == m.Answer.Identity
	}
	return podview.HasIdentity(m.Pod, identity)
}

// ByLock yields the members of each lock. They must be in the order of [Cluster.Candidates].
func ByLock(members []Member) iter.Seq[[]Member] {
	return func(yield func([]Member) bool) {
		start := 0
		for i, m := range members {
			if last := i+1 == len(members) || members[i+1].Lock != m.Lock; last {
				if !yield(members[start : i+1]) {
					return
				}
				start = i + 1
			}
		}
	}
}

// CandidatesOf returns the members without their answers.
func CandidatesOf(members []Member) []Candidate {
	candidates := make([]Candidate, len(members))
	for i, m := range members {
		candidates[i] = m.Candidate
	}
	return candidates
}
