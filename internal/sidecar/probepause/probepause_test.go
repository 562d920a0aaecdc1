package probepause_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/pod/probe"
	"github.com/podlease/podlease/internal/sidecar/probepause"
)

const ms = time.Millisecond

// prober is a probe of the kubelet. A count of 0 means that it never stops.
type prober struct {
	path          string
	first, period time.Duration
	count         int
}

func (p prober) run(t *testing.T, h http.Handler) {
	for n, wait := 0, p.first; p.count == 0 || n < p.count; n, wait = n+1, p.period {
		select {
		case <-time.After(wait):
		case <-t.Context().Done():
			return
		}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, p.path, nil)
		r.Header.Set(probe.PeriodHeader, p.period.String())
		h.ServeHTTP(httptest.NewRecorder(), r)
	}
}

// ending is the end of a sidecar that gets SIGTERM at a time after its start.
type ending struct {
	probers        []prober
	signal, limit  time.Duration
	expectLiveness time.Duration
	mustNotWait    bool
}

// waited returns how long Await takes.
func (e ending) waited(t *testing.T) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		var s probepause.Schedule
		s.ExpectLiveness(time.Now().Add(e.expectLiveness))
		for _, p := range e.probers {
			go p.run(t, s.Observe(http.NotFoundHandler()))
		}
		time.Sleep(e.signal)
		start := time.Now()
		s.Await(e.limit, func() bool { return !e.mustNotWait })
		took = time.Since(start)
	})
	return took
}

func TestNoProbeFollowsSoonAfterTheExit(t *testing.T) {
	for name, tt := range map[string]struct {
		readiness, liveness, earliest time.Duration
		pause, longestWait            time.Duration
	}{
		"a Job":        {probe.JobPeriod, probe.JobPeriod, time.Second, 1500 * ms, probe.JobPeriod},
		"a Deployment": {time.Second, 10 * time.Second, 11 * time.Second, 750 * ms, 2 * time.Second},
	} {
		for phase := 13 * ms; phase < tt.liveness; phase += 230 * ms {
			for signal := tt.earliest; signal < tt.earliest+2*tt.liveness; signal += 370 * ms {
				e := ending{
					probers: []prober{{"/readyz", 507 * ms, tt.readiness, 0}, {"/livez", phase, tt.liveness, 0}},
					signal:  signal, limit: time.Minute, expectLiveness: 6 * time.Second,
				}
				waited := e.waited(t)
				exit := signal + waited
				for _, p := range e.probers {
					next := p.first
					for next <= exit {
						next += p.period
					}
					tooLong := waited > tt.longestWait && signal > phase // before that, it also awaits the first probe
					if next-exit < tt.pause || tooLong {
						t.Fatalf("%s, liveness at %v, SIGTERM at %v: exit at %v, %s at %v", name, phase, signal, exit, p.path, next)
					}
				}
			}
		}
	}
}

func TestTheWaitIsShort(t *testing.T) {
	due := []prober{{"/readyz", 0, 4 * time.Second, 0}}
	for name, tt := range map[string]struct {
		ending
		want time.Duration
	}{
		"no probes":        {ending{limit: time.Minute}, 0},
		"in a pause":       {ending{probers: due, signal: time.Second, limit: time.Minute}, 0},
		"no grace period":  {ending{probers: due, signal: 2500 * ms, limit: -time.Second}, 0},
		"a short limit":    {ending{probers: due, signal: 2500 * ms, limit: time.Second}, time.Second},
		"a Pod must start": {ending{probers: due, signal: 2500 * ms, limit: time.Minute, mustNotWait: true}, 50 * ms},
		"no first probe":   {ending{limit: time.Minute, expectLiveness: 6 * time.Second}, 6 * time.Second},
		"the probes have stopped": {
			ending{probers: []prober{{"/readyz", 0, time.Second, 1}}, signal: time.Second, limit: time.Minute}, 1050 * ms,
		},
		"another path": {
			ending{probers: []prober{{"/readyz?x", 0, time.Second, 0}}, signal: 900 * ms, limit: time.Minute}, 0,
		},
		"a period that no probe has": {
			ending{probers: []prober{{"/readyz", 0, ms, 1}}, signal: 10 * ms, limit: time.Minute}, 0,
		},
	} {
		if got := tt.waited(t); got != tt.want {
			t.Errorf("%s: waited %v, want %v", name, got, tt.want)
		}
	}
}
