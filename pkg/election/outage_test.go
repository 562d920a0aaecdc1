package election_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/pkg/election"
)

func (c *candidate) nodesUp() int {
	return len(slices.DeleteFunc(c.Nodes(), func(n election.NodeState) bool { return !n.Up }))
}

func (w *world) fill(full bool) {
	for _, s := range w.servers[1:] {
		s.Full(full)
	}
}

// A full server answers each probe, and renews a lease. It only grants no new one.
func TestAMajorityThatRefusesWritesIsNoQuorumUntilItsRepair(t *testing.T) {
	bubble(t, func(w *world) {
		former := w.run("former")
		former.wantActive()
		standby := w.run("standby")
		both := []*candidate{former, standby}
		w.fill(true)
		w.loseLeaseAndRecover()
		time.Sleep(ttl)

		for range 100 {
			time.Sleep(ttl / 7)
			for _, c := range both {
				l := c.Leadership()
				if l.State != election.StateNoQuorum || !strings.Contains(l.Reason, "out of memory") || c.nodesUp() > 1 {
					t.Fatalf("%s is %s with %d nodes up: %s", l.Identity, l.State, c.nodesUp(), l.Reason)
				}
			}
		}
		for _, c := range both {
			lost, regained := c.count(election.RedisQuorumLost), c.count(election.RedisQuorumRegained)
			if lost != 1 || regained != 0 {
				t.Errorf("%s has lost the quorum %d times, and regained it %d times", c.Leadership().Identity, lost, regained)
			}
		}

		w.fill(false)
		time.Sleep(ttl)
		if former.Leadership().Active() == standby.Leadership().Active() {
			t.Error("the lock has no holder after the repair")
		}
		for _, c := range both {
			if regained := c.count(election.RedisQuorumRegained); regained != 1 || c.nodesUp() != 3 {
				t.Errorf("after the repair, %s has %d nodes up, and has regained the quorum %d times",
					c.Leadership().Identity, c.nodesUp(), regained)
			}
		}
	})
}

// After a silence, the reply to a probe comes before the refusal of a take. The candidate looks at its
// nodes between the two only at some delays.
func TestAQuorumIsNotRegainedWhileTheFirstAttemptIsUnderWay(t *testing.T) {
	for delay := time.Duration(0); delay < ttl/25; delay += ttl / 500 {
		bubble(t, func(w *world) {
			w.run("former").wantActive()
			standby := w.run("standby")
			for _, n := range standby.nodes {
				n.Delay(func() time.Duration { return delay })
			}
			w.fill(true)
			w.loseLeaseAndRecover()
			time.Sleep(2 * ttl)
			if n := standby.count(election.RedisQuorumRegained); n != 0 {
				t.Errorf("with a delay of %v, the standby has regained the quorum %d times", delay, n)
			}
		})
	}
}

func TestTheEventOfALostQuorumNamesARefusal(t *testing.T) {
	bubble(t, func(w *world) {
		w.fill(true)
		a := w.run("a")
		time.Sleep(3 * ttl)
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.events) != 1 || !strings.Contains(a.events[0].Message, "out of memory") {
			t.Errorf("got the events %v, want one that names the refusal", a.events)
		}
	})
}
