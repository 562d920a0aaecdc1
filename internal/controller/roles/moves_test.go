package roles

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestTheStrongestMoveOfAPodIsRequestedOnce(t *testing.T) {
	b, c := candidate{Pod: podNamed("b")}, candidate{Pod: podNamed("c")}
	for name, test := range map[string]struct {
		causes      []cause
		asked, want string
	}{
		"a rollout outranks a cordon":            {[]cause{cordon, rollout}, "", "uid-b"},
		"a failure outranks a requested rollout": {[]cause{rollout, failedTrial}, "uid-b", "failed/uid-b"},
		"a weaker move replaces no request":      {[]cause{rollout, cordon}, "uid-b", ""},
		"another successor was preferred then":   {[]cause{cordon}, "cordon/uid-c", ""},
		"the successor of that request is gone":  {[]cause{cordon}, "cordon/uid-d", "cordon/uid-b"},
	} {
		pod := podNamed("a", activeFor(time.Hour), annotated(annotations.StepDown, test.asked))
		holder := newCandidate(pod, annotations.Role)
		var moves []move
		for _, why := range test.causes {
			moves = append(moves, move{cause: why, from: holder, to: []candidate{b, c}})
		}
		got := ""
		if m := choose(moves); m != nil {
			got = m.values()[0]
		}
		if got != test.want {
			t.Errorf("%s: request %q, want %q", name, got, test.want)
		}
	}
}

func TestAPlannedStepDownWaitsUntilTheStandbysKnowTheirPriority(t *testing.T) {
	for name, c := range map[string]struct {
		had, gets lowering // of the standby
		cause     cause
		wait      time.Duration
	}{
		"a standby is lowered":        {"", ofOldRevision, rollout, 2 * time.Second},
		"the successor is restored":   {awaitsTrial, "", rollout, 2 * time.Second},
		"only the holder is lowered":  {"", "", cordon, 0},
		"the holder's app has failed": {ofOldRevision, "", failedTrial, 0},
	} {
		holder, standby, d, start := podNamed("a"), podNamed("b"), deliveries{}, time.Now()
		standby.Annotations[annotations.Lowered] = string(c.had)
		for _, after := range []time.Duration{0, time.Second, 2 * time.Second} {
			p := plan{
				ranks: ranks{holder.UID: ofOldRevision, standby.UID: c.gets},
				move:  &move{cause: c.cause, from: candidate{Pod: holder}},
			}
			d.holdBack(election{}, []*corev1.Pod{holder, standby}, &p, start.Add(after))
			if waits := p.move == nil; waits != (after < c.wait) || waits && after+p.requeueAfter != c.wait {
				t.Errorf("%s, after %v: waits %v for %v, want a step-down after %v", name, after, waits, p.requeueAfter, c.wait)
			}
			standby.Annotations[annotations.Lowered] = string(c.gets)
		}
		if len(d) > 0 {
			t.Errorf("%s: the election stays in memory", name)
		}
	}
}
