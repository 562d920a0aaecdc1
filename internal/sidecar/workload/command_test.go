package workload_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/sidecar/workload"
	"github.com/podlease/podlease/pkg/election"
)

func TestAnObstacleExistsUnlessAPodleaseExecIsConnected(t *testing.T) {
	var c workload.Command
	want := func(want election.State) {
		t.Helper()
		if got, why := c.Obstacle(); got != want || (why == "") != (want == "") {
			t.Errorf("state %q, because %q; want %q", got, why, want)
		}
	}
	want(election.StateNoCommand)
	old, _ := c.Connect("old")
	next, _ := c.Connect("next")
	old()
	old() // the second call must change nothing
	want("")
	next()
	want(election.StateNoCommand)
}

func TestConnectionsOfPodleaseExecAreBounded(t *testing.T) {
	var c workload.Command
	for n := range 100 {
		if _, ok := c.Connect("same"); !ok {
			if n == 0 {
				t.Error("the first connection was refused")
			}
			return
		}
	}
	t.Error("100 connections were accepted")
}

func TestOnlyTheSingleConnectedPodleaseExecKnowsThatNoCommandRuns(t *testing.T) {
	var c workload.Command
	want := func(want map[string]bool) {
		t.Helper()
		for id, othersRun := range want {
			if got := c.OthersRun(id); got != othersRun {
				t.Errorf("other commands than that of %q may run: %v, want %v", id, got, othersRun)
			}
		}
	}
	want(map[string]bool{"": false, "old": true}) // a late report: its podlease exec may have been restarted
	disconnect, _ := c.Connect("old")
	want(map[string]bool{"": false, "old": false, "next": true})
	_, _ = c.Connect("next")
	want(map[string]bool{"": false, "old": true, "next": true})
	disconnect()
	want(map[string]bool{"": false, "old": true, "next": false})
}

func TestPodleaseExecIsFrozenIfItsHeartbeatsStopAndNoCommandLives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c workload.Command
		want := func(after time.Duration, frozen bool, why string) {
			t.Helper()
			if time.Sleep(after); c.Frozen() != frozen {
				t.Errorf("frozen is %v, but %s", !frozen, why)
			}
		}
		want(time.Hour, false, "no program is connected")
		_, _ = c.Connect("one")
		c.Alive("one")
		want(2*time.Second, false, "only one heartbeat is missing")
		time.Sleep(time.Hour)
		c.Alive("another")
		want(0, true, "it has been silent for an hour")
		c.Alive("one")
		want(0, false, "it answers again")
	})
}
