package redlock

import (
	"slices"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// maxFence is the largest fencing token that a candidate proposes (rule 16). Redis scripts use
// doubles, which cannot count beyond 2^53. The gap of 2^40 leaves room for the tokens of later
// terms.
const maxFence = 1<<53 - 1<<40

// vote is one node's vote for an attempt.
type vote struct {
	until    time.Duration // when the vote expires; 0 without a vote
	serverID string        // the server that voted
	fence    uint64        // the fencing token that the server stores
}

// ballot counts the votes for one token. Only the ballot decides whether the candidate holds the
// lease.
type ballot struct {
	quorum     int
	life       time.Duration // how long a vote is valid after its request was sent: TTL - TTL/100 (rule 6)
	stopBudget time.Duration

	votes    []vote
	proposal uint64 // the fencing token that current requests propose; 0 if fencing is off

	wasHolding bool // the candidate holds or held the lease under this token
	dead       bool // no vote counts any more (rule 9)
}

// Quorum returns how many votes of n nodes make a majority.
func Quorum(n int) int { return n/2 + 1 }

func newBallot(n int, ttl, stopBudget time.Duration) ballot {
	return ballot{quorum: Quorum(n), life: ttl - timing.Drift(ttl), stopBudget: stopBudget, votes: make([]vote, n)}
}

// count records node i's reply to a take, which was sent at the time sent. The caller must read the
// clock for now in the same critical section. If the lease ended before now, the reply does not
// count (rule 9).
func (b *ballot) count(i int, sent, now time.Duration, r Reply) {
	// Check the expiry first. Otherwise a late reply could revive a lease whose workload is stopping.
	b.updateHolding(now)
	if b.dead {
		return
	}

	v := &b.votes[i]
	switch r.Outcome {
	case Taken, Extended:
		// A node in quarantine may have forgotten another candidate's vote. If this candidate's
		// vote there is still valid, the lost key was its own (rule 6).
		if r.InQuarantine && now >= v.until {
			return
		}
		if until := sent + b.life; until > v.until {
			*v = vote{until: until, serverID: r.ServerID, fence: r.Fence}
		}
	case Held:
		*v = vote{}
	case Absent, Late:
		// A node in quarantine lost the key when it restarted, and has granted the lock to no
		// other candidate since. So the vote stays valid. On a mature node it is void (rule 7).
		if !r.InQuarantine {
			*v = vote{}
		}
	case Released, Gone:
	}

	// A void vote may have ended the lease, and the next reply must not bring it back.
	b.updateHolding(now)
}

// deadline returns when there are too few valid votes for a quorum: the q-th latest expiry (rule
// 8). It returns 0 if there is no quorum.
func (b *ballot) deadline() time.Duration {
	untils := make([]time.Duration, 0, 8)
	for i, v := range b.votes {
		if v.until > 0 && !b.isDuplicate(i) {
			untils = append(untils, v.until)
		}
	}
	if len(untils) < b.quorum {
		return 0
	}
	slices.Sort(untils)
	return untils[len(untils)-b.quorum]
}

// isDuplicate reports whether vote i does not count, because the same server has a later vote under
// another name (rule 1).
func (b *ballot) isDuplicate(i int) bool {
	v := b.votes[i]
	for j, w := range b.votes {
		if j == i || w.until == 0 || w.serverID != v.serverID {
			continue
		}
		winsTie := w.until == v.until && j < i // of two equal votes, exactly one must count
		if w.until > v.until || winsTie {
			return true
		}
	}
	return false
}

// updateHolding reports whether the candidate holds the lease: a quorum has voted, and the votes
// are valid for longer than the stop budget. A lease that has ended is never held again (rule 9), so
// it also marks the ballot of such a lease as dead.
func (b *ballot) updateHolding(now time.Duration) bool {
	if b.dead {
		return false
	}
	d := b.deadline()
	ok := d > 0 && now < d-b.stopBudget
	switch {
	case ok:
		b.wasHolding = true
	case b.wasHolding:
		b.dead = true
	}
	return ok
}

// isValid reports whether node i's vote counts at the time now.
func (b *ballot) isValid(i int, now time.Duration) bool {
	return now < b.votes[i].until && !b.isDuplicate(i)
}

// valid counts the votes that are valid at the time now. exact counts those that carry the proposed
// fencing token. highest is the largest fencing token in any of them.
func (b *ballot) valid(now time.Duration) (votes, exact int, highest uint64) {
	for i, v := range b.votes {
		if !b.isValid(i, now) {
			continue
		}
		votes++
		if v.fence == b.proposal {
			exact++
		}
		highest = max(highest, v.fence)
	}
	return votes, exact, highest
}

// fenceFinal reports whether a quorum of valid votes carries exactly the proposed fencing token. An
// expired vote does not count: its node may have given a larger number to another candidate since
// (rule 16).
func (b *ballot) fenceFinal(now time.Duration) bool {
	_, exact, _ := b.valid(now)
	return b.proposal == 0 || exact >= b.quorum
}

// repropose raises the proposal if a valid vote carries a larger fencing token. Then it returns
// true, and the caller must ask the nodes again. A vote with a smaller token answers an earlier
// proposal.
func (b *ballot) repropose(now time.Duration) bool {
	_, _, highest := b.valid(now)
	if highest <= b.proposal {
		return false
	}
	b.proposal = highest + 1
	return true
}

// validVotes counts the votes that are valid at now.
func (b *ballot) validVotes(now time.Duration) int {
	votes, _, _ := b.valid(now)
	return votes
}
