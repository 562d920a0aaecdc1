package election_test

import (
	"testing"
	"time"

	"github.com/podlease/podlease/pkg/election"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

func TestOfTwoActiveCandidatesTheOlderOneWarnsAndEnds(t *testing.T) {
	bubble(t, func(w *world) {
		a := w.run("a")
		time.Sleep(time.Second)
		w.servers[0] = redlocktest.NewServer("node-1", time.Hour) // a stays connected to the old one
		w.servers[2].Delete("podlease:orders")
		b := w.run("b")
		a.wantActive()
		token := b.wantActive()

		time.Sleep(2 * ttl)
		if l := a.Leadership(); l.State != election.StateHeldByOther || l.Holder != "b" {
			t.Errorf("a is %s with the holder %q, want a standby of b", l.State, l.Holder)
		}
		time.Sleep(10 * ttl)
		if a.count(election.SecondHolder) != 1 || a.count(election.LeaderLost) != 1 || a.count(election.LeaderElected) != 1 {
			t.Errorf("events %v, want one term that ends with SecondHolder and LeaderLost", a.events)
		}
		if b.wantActive() != token {
			t.Error("the term of b has ended too")
		}

		b.stop()
		time.Sleep(stopBudget + 10*time.Millisecond)
		a.wantActive()
	})
}
