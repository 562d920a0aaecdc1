package podstatus

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/pkg/election"
)

func TestTheConditionSaysWhetherTheCommandIsReadyInThisTerm(t *testing.T) {
	expectReasons(t, true, annotations.AppNotReady, annotations.AppReady)
}

func TestTheConditionSaysWhetherTheKubeletsProbeHasPassedInThisTerm(t *testing.T) {
	expectReasons(t, false, "Active", annotations.ProbePassed)
}

func TestTheGateOpensWhenThePostStartHookHasSucceeded(t *testing.T) {
	p := &Publisher{cfg: Config{ReadinessGate: true, ProbesCommand: true}}
	began := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	l := election.Leadership{Role: election.Active, Since: began, StateSince: began, AwaitsPostStart: true}
	before := p.stateOf(l)
	l.AwaitsPostStart, l.StateSince = false, began.Add(time.Minute)
	after := p.stateOf(l)

	if got := condition(before); got["status"] != "False" || got["reason"] != annotations.AppNotReady {
		t.Errorf("during the hook, the condition is %v, want False and %s", got, annotations.AppNotReady)
	}
	if got := condition(after); got["status"] != "True" || got["lastTransitionTime"] != "2030-01-01T00:01:00.000Z" {
		t.Errorf("afterwards it is %v, want True since the hook's end", got)
	}
	if !before.sameTerm(after) {
		t.Error("the end of the hook counts as a new term")
	}
}

// expectReasons checks the reason of the condition before and after SetApp, in two terms.
func expectReasons(t *testing.T, probes bool, before, after string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		pub, err := New(Config{API: p.client(t), Pod: ownPod, ProbesCommand: probes, ReadinessGate: !probes})
		if err != nil {
			t.Fatal(err)
		}
		go pub.Run(t.Context(), c)
		expect := func(reason string) {
			t.Helper()
			synctest.Wait()
			if last := p.requests[len(p.requests)-1]; !strings.Contains(last, `"reason":"`+reason+`"`) {
				t.Errorf("last patch %s, want the reason %s", last, reason)
			}
		}
		expect("Standby")
		for _, term := range []string{"first", "second"} {
			c.set(election.Leadership{Role: election.Active, Term: term}, time.Hour)
			expect(before)
			pub.SetApp(term, "")
			expect(after)
		}
		for _, held := range [][2]string{
			{"eu/other/b", annotations.HeldElsewhere}, {"eu/shop/b", "Standby"}, {"us/shop/b", annotations.HeldElsewhere},
			{"", "Standby"}, {"laptop", annotations.HeldElsewhere},
		} {
			c.set(election.Leadership{Role: election.Standby, Identity: "eu/shop/a", Holder: held[0]}, 0)
			expect(held[1])
		}
		pub.SetApp("", annotations.ContainerFails)
		expect(annotations.ContainerFails)
	})
}
