package redlock

import (
	"testing"
	"time"
)

// Each test named "Counterexample" replays a sequence of events in which a weaker rule gives the
// lock to two candidates.

const (
	tTTL  = 10 * time.Second
	tStop = 2500 * time.Millisecond
)

func at(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

func newTestBallot(n int) *ballot {
	b := newBallot(n, tTTL, tStop)
	return &b
}

func taken(serverID string) Reply    { return Reply{Outcome: Taken, ServerID: serverID} }
func extended(serverID string) Reply { return Reply{Outcome: Extended, ServerID: serverID} }
func inQuarantine(r Reply) Reply     { r.InQuarantine = true; return r }
func held(by string) Reply           { return Reply{Outcome: Held, Owner: by, PTTL: time.Second} }

func TestQuorumIsAMajorityOfTheConfiguredNodes(t *testing.T) {
	for n, want := range []int{1: 1, 2: 2, 3: 2, 4: 3, 5: 3, 6: 4, 7: 4, 8: 5, 9: 5} {
		if n > 0 && Quorum(n) != want {
			t.Errorf("Quorum(%d) = %d, want %d", n, Quorum(n), want)
		}
	}
}

func TestTheDeadlineComesFromTheQthLatestVote(t *testing.T) {
	b := newTestBallot(3)
	b.count(0, at(0), at(0.1), taken("a"))
	if b.updateHolding(at(0.1)) {
		t.Fatal("one vote of three makes a quorum, want two")
	}
	b.count(1, at(2), at(2.1), taken("b"))
	if got, want := b.deadline(), at(9.9); got != want {
		t.Fatalf("deadline %v, want %v, from the older of two votes", got, want)
	}
	b.count(2, at(3), at(3.5), taken("c"))
	if got, want := b.deadline(), at(11.9); got != want {
		t.Fatalf("deadline %v, want %v, from the second latest of three votes", got, want)
	}
}

// Rule 6. Between two votes of this candidate, a node in quarantine may have voted for another
// candidate and lost that vote.
func TestCounterexampleANodeInQuarantineCountsOnlyWithAnEarlierVote(t *testing.T) {
	b := newTestBallot(3)
	b.count(0, at(0), at(0.01), taken("1"))
	b.count(1, at(0), at(0.01), taken("2"))
	b.count(2, at(7), at(7.01), inQuarantine(taken("3'"))) // the candidate had no vote there
	b.count(0, at(7), at(7.01), extended("1"))
	b.count(2, at(7.1), at(7.2), inQuarantine(extended("3'")))
	if b.validVotes(at(7.2)) != 2 {
		t.Fatalf("%d votes, want 2: a node in quarantine counts only with an earlier vote", b.validVotes(at(7.2)))
	}
}

func TestARestartedNodeRenewsOnlyAValidVote(t *testing.T) {
	b := newTestBallot(1)
	b.count(0, at(0), at(0.01), taken("1"))
	b.count(0, at(5), at(5.01), inQuarantine(taken("1'")))
	if got, want := b.deadline(), at(14.9); got != want {
		t.Fatalf("deadline %v, want %v: the holder renews its vote on the restarted node", got, want)
	}
	late := newTestBallot(3)
	late.count(2, at(0), at(0.01), taken("3"))
	late.count(2, at(9), at(9.95), inQuarantine(taken("3'")))
	if late.validVotes(at(9.96)) != 0 {
		t.Fatal("a node in quarantine renews a vote that expired before the reply arrived")
	}
}

// Rule 9: a withdrawn attempt ignores late votes.
func TestCounterexampleAWithdrawnAttemptCountsNoVotes(t *testing.T) {
	b := newTestBallot(3)
	b.dead = true // the attempt has withdrawn and releases its votes
	b.count(0, at(0), at(0.1), taken("1"))
	b.count(1, at(0), at(0.1), taken("2"))
	if b.updateHolding(at(0.1)) || b.validVotes(at(0.1)) != 0 {
		t.Fatal("a withdrawn attempt counts late votes")
	}
}

// Rule 6: the lifetime of a vote starts when the candidate sends the request for it.
func TestCounterexampleARetryDoesNotExtendOlderVotes(t *testing.T) {
	b := newTestBallot(3)
	b.count(0, at(0), at(0.1), taken("1"))
	b.count(1, at(9), at(9.1), taken("2"))
	if got := b.deadline(); got != at(9.9) {
		t.Fatalf("deadline %v, want 9.9s, from the first vote", got)
	}
	if b.updateHolding(at(9.1)) {
		t.Fatal("the ballot holds the lease with less than a stop budget left")
	}
}

// Rule 9: a holder that has stopped never uses the same lease again.
func TestCounterexampleALateRenewalDoesNotReviveALease(t *testing.T) {
	b := newTestBallot(3)
	b.count(0, at(0), at(0.1), taken("1"))
	b.count(1, at(0), at(0.1), taken("2"))
	if !b.updateHolding(at(7.39)) {
		t.Fatal("the ballot loses the lease before the stop budget begins")
	}
	if b.updateHolding(at(7.41)) {
		t.Fatal("the ballot holds the lease within the stop budget")
	}
	b.count(0, at(7.3), at(8), extended("1"))
	b.count(1, at(7.3), at(8), extended("2"))
	if b.updateHolding(at(8)) {
		t.Fatal("a late renewal revives the lease")
	}
}

// The same must hold if no call of holding comes between the end of the lease and the late reply.
func TestALateReplyDoesNotReviveALease(t *testing.T) {
	b := newTestBallot(3)
	b.count(0, at(0), at(0.1), taken("1"))
	b.count(1, at(0), at(0.1), taken("2"))
	b.count(0, at(7.3), at(8), extended("1"))
	b.count(1, at(7.3), at(8), extended("2"))
	if b.updateHolding(at(8)) {
		t.Fatal("a late reply revives the lease")
	}
}

// Rule 1: a server that has several names has one vote.
func TestCounterexampleOneServerHasOneVote(t *testing.T) {
	b := newTestBallot(3)
	for i := range 3 {
		b.count(i, at(0), at(0.1), taken("same"))
	}
	if b.updateHolding(at(0.1)) {
		t.Fatal("three names of one server make a quorum")
	}
	b.count(1, at(1), at(1.1), taken("other"))
	if !b.updateHolding(at(1.1)) {
		t.Fatal("two servers with three names make no quorum")
	}
}

// Rule 7: a refusal voids the vote of its node. With four nodes, two refusals end the lease.
func TestCounterexampleARefusalVoidsItsVote(t *testing.T) {
	b := newTestBallot(4)
	for i := range 4 {
		b.count(i, at(0), at(0.1), taken(string(rune('a'+i))))
	}
	b.count(0, at(1), at(1.1), held("B"))
	if !b.updateHolding(at(1.1)) {
		t.Fatal("three votes of four make no quorum")
	}
	b.count(1, at(1), at(1.1), held("B"))
	if b.updateHolding(at(1.1)) {
		t.Fatal("two votes of four make a quorum")
	}
}

func TestAMissingKeyVoidsAVoteUnlessTheNodeIsInQuarantine(t *testing.T) {
	b := newTestBallot(3)
	b.count(0, at(0), at(0.1), taken("1"))
	b.count(1, at(0), at(0.1), taken("2"))
	b.count(0, at(1), at(1.1), inQuarantine(Reply{Outcome: Absent, ServerID: "1'"}))
	if !b.updateHolding(at(1.1)) {
		t.Fatal("a missing key voids the vote of a node in quarantine, want it to count: the node restarted")
	}
	b.count(0, at(2), at(2.1), Reply{Outcome: Absent, ServerID: "1"})
	if b.updateHolding(at(2.1)) {
		t.Fatal("a missing key does not void the vote of a node that has left quarantine")
	}
}

func fencedBallot(n int, proposal uint64) *ballot {
	b := newBallot(n, tTTL, tStop)
	b.proposal = proposal
	return &b
}

func fencedReply(serverID string, n uint64) Reply {
	return Reply{Outcome: Taken, ServerID: serverID, Fence: n}
}

func TestAFencingTokenIsFinalOnceAQuorumStoresIt(t *testing.T) {
	b := fencedBallot(3, 100)
	b.count(0, at(0), at(0.1), fencedReply("1", 100))
	b.count(1, at(0), at(0.1), fencedReply("2", 140))
	if b.fenceFinal(at(0.1)) {
		t.Fatal("the fencing token is final after one node of three stored the proposal")
	}
	if !b.repropose(at(0.1)) || b.proposal != 141 {
		t.Fatalf("proposal %d, want 141, one above the highest stored token", b.proposal)
	}
	b.count(0, at(0.2), at(0.3), Reply{Outcome: Extended, ServerID: "1", Fence: 141})
	b.count(1, at(0.2), at(0.3), Reply{Outcome: Extended, ServerID: "2", Fence: 141})
	if !b.fenceFinal(at(0.3)) || b.proposal != 141 {
		t.Fatalf("proposal %d after the second round, want 141, and final", b.proposal)
	}
}

// Rule 16: an expired vote does not count for the fencing token.
func TestCounterexampleAnExpiredVoteMakesNoFencingTokenFinal(t *testing.T) {
	b := fencedBallot(3, 100)
	b.count(2, at(0), at(0.1), fencedReply("3", 100)) // this vote expires at 9.9
	b.count(1, at(12), at(12.1), fencedReply("2", 103))
	b.count(0, at(12), at(12.1), fencedReply("1", 100))
	if b.fenceFinal(at(12.1)) {
		t.Fatalf("an expired vote makes the fencing token %d final; a later term may have a higher one", b.proposal)
	}
}

// Rule 16: a node that extends a key keeps the stored fencing token.
func TestARetryKeepsTheFencingToken(t *testing.T) {
	b := fencedBallot(3, 100)
	b.count(0, at(0), at(0.1), fencedReply("1", 100))
	b.count(0, at(0.2), at(0.3), Reply{Outcome: Extended, ServerID: "1", Fence: 100})
	b.count(1, at(0), at(0.3), fencedReply("2", 100))
	if !b.fenceFinal(at(0.3)) {
		t.Fatal("the fencing token is not final after one round")
	}
}

func TestAServerWithTwoNamesStoresOneFencingToken(t *testing.T) {
	b := fencedBallot(3, 100)
	b.count(0, at(0), at(0.1), fencedReply("1", 100))
	b.count(1, at(0), at(0.1), fencedReply("1", 100))
	if b.fenceFinal(at(0.1)) {
		t.Fatal("two names of one server make the fencing token final")
	}
}

// One node has stored the new proposal, and the replies of the other nodes are on their way. The
// ballot must not raise the proposal again, or the token would never become final.
func TestABallotRaisesItsProposalOnlyAboveHigherTokens(t *testing.T) {
	b := fencedBallot(3, 100)
	b.count(0, at(0), at(0.1), fencedReply("1", 140))
	b.count(1, at(0), at(0.1), fencedReply("2", 100))
	if !b.repropose(at(0.1)) || b.proposal != 141 {
		t.Fatalf("proposal %d, want 141", b.proposal)
	}
	b.count(0, at(0.2), at(0.3), Reply{Outcome: Extended, ServerID: "1", Fence: 141})
	if b.repropose(at(0.3)) {
		t.Fatalf("the ballot raises the proposal to %d, want 141: no node stores a higher token", b.proposal)
	}
}
