package succession_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"

	"github.com/podlease/podlease/internal/pod/annotations"
)

var unprobed = []mode{{unprobed: true}}

func TestAStepDownReachesAStandbyOfTheLowestPriorityAndAnOldRevision(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 10 * time.Second, 30 * time.Second, 5 * time.Minute} {
		inModes(t, []mode{{unprobed: true, ttl: ttl}}, func(w *world) {
			a, b := w.start(healthy), w.start(healthy)
			b.annotate(annotations.Priority, "-100")
			b.annotate(annotations.Lowered, "OldRevision")
			b.annotate(annotations.PriorityLimit, "-150")
			time.Sleep(time.Second)
			a.annotate(annotations.StepDown, "now")
			w.expect(ttl+time.Second, b, 2)
		})
	}
}

func TestTheRankOrdersTheStandbys(t *testing.T) {
	inModes(t, unprobed, func(w *world) {
		a, limited, lowest, chosen := w.start(healthy), w.start(healthy), w.start(healthy), w.start(healthy)
		limited.annotate(annotations.Lowered, "OldRevision")
		limited.annotate(annotations.PriorityLimit, "-125")
		lowest.annotate(annotations.Priority, "-100")
		chosen.annotate(annotations.Priority, "-100")
		chosen.annotate(annotations.Turn, "first 1")
		for i, p := range []*pod{chosen, lowest, limited} {
			time.Sleep(time.Second)
			a.annotate(annotations.Paused, "true")
			w.expect(10*time.Second, p, int32(i+2))
			a = p
		}
	})
}

func TestOnlyAPlannedEndGetsTheGracePeriod(t *testing.T) {
	for name, tc := range map[string]struct {
		end     func(*pod)
		planned bool
	}{
		"a step-down":    {func(p *pod) { p.annotate(annotations.StepDown, "now") }, true},
		"a conflict":     {func(p *pod) { p.annotate(annotations.Conflict, "shop/b") }, true},
		"a pause":        {func(p *pod) { p.annotate(annotations.Paused, "true") }, true},
		"a failed trial": {func(p *pod) { p.annotate(annotations.StepDown, annotations.StepDownFailed+"now") }, false},
		"an unready app": {func(p *pod) { p.set(sick) }, false},
	} {
		inModes(t, []mode{{command: true}}, func(w *world) {
			w.grace = time.Minute
			a, _ := w.start(healthy), w.start(healthy)
			a.lives.Store(true)
			defer a.lives.Store(false)
			tc.end(a)
			time.Sleep(takeOver)
			if l := a.Leadership(); l.Active() || (l.FinishFor > 0) != tc.planned {
				w.t.Errorf("%s: the Pod is %s, and its command may finish for %v", name, l.State, l.FinishFor)
			}
		})
	}
}

func TestAChosenSuccessorOutlastsALongStop(t *testing.T) {
	inModes(t, unprobed, func(w *world) {
		w.grace = 5 * time.Minute
		a, other, chosen := w.start(healthy), w.start(healthy), w.start(healthy)
		chosen.annotate(annotations.Priority, "-100")
		chosen.annotate(annotations.Turn, "first 1")
		other.annotate(annotations.Turn, "last 1")
		a.lives.Store(true)
		a.annotate(annotations.StepDown, "now")
		time.Sleep(4 * time.Minute)
		a.lives.Store(false)
		w.expect(10*time.Second, chosen, 2)
	})
}

func TestAWrongAnnotationIsLoggedOnce(t *testing.T) {
	inModes(t, unprobed, func(w *world) {
		var lines atomic.Int32
		w.log = funcr.New(func(_, _ string) { lines.Add(1) }, funcr.Options{})
		a := w.start(healthy)
		a.annotate(annotations.Priority, "high")
		a.annotate(annotations.Paused, "maybe")
		if w.expect(time.Minute, a, 1); lines.Load() != 2 {
			w.t.Errorf("%d lines in the log, want 2", lines.Load())
		}
	})
}
