package election_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/pkg/election"
)

func TestARestartComesAStopBudgetBeforeTheNextTerm(t *testing.T) {
	bubble(t, func(w *world) {
		var kept election.Orders
		restarts := func(cfg *election.Config) {
			cfg.Restart = &election.Restart{Orders: kept, Keep: func(o election.Orders) { kept = o }}
		}
		holder := w.run("holder", restarts)
		standby := w.run("standby")
		if err := holder.StepDown(time.Hour); err != nil {
			w.t.Fatal(err)
		}
		if l := holder.Leadership(); l.RestartIn <= 0 || l.RestartIn > ttl-stopBudget {
			w.t.Errorf("a restart in %v without renewals, want one with the end of the lease", l.RestartIn)
		}
		if err := <-holder.ended; !errors.Is(err, election.ErrRestart) || time.Since(w.start) != stopBudget {
			w.t.Fatalf("error %v after %v, want ErrRestart after the stop budget", err, time.Since(w.start))
		}
		time.Sleep(stopBudget)
		standby.wantStandby("held by holder")

		again := w.run("holder", restarts)
		time.Sleep(ttl)
		standby.wantActive()
		standby.stop()
		time.Sleep(time.Hour - time.Second)
		again.wantStandby("stepped down")
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if again.wantActive(); kept != (election.Orders{}) {
			w.t.Errorf("orders %+v after the rest, want none", kept)
		}
	})
}
