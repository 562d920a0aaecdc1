package service

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/pod/probe"
	"github.com/podlease/podlease/internal/sidecar/config"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

func TestTheExitWaitsForAProbeUnlessThatDelaysTheNextHolder(t *testing.T) {
	for name, tt := range map[string]struct{ inJob, held, waits bool }{
		"another Pod holds the lease": {held: true, waits: true},
		"no Pod holds the lease":      {},
		"a Job":                       {inJob: true, waits: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := redlocktest.Nodes(redlocktest.NewServer("1", time.Hour))
			locker, err := redlock.New(nodes, redlock.Options{TTL: time.Minute, KeyPrefix: "p:"})
			if err != nil {
				t.Fatal(err)
			}
			defer locker.Close()
			if tt.held {
				if _, err := locker.TryAcquire(t.Context(), "x"); err != nil {
					t.Fatal(err)
				}
			}
			s := &sidecar{opt: &config.Config{}, locker: locker}
			s.opt.Lease.Lock = "x"
			s.opt.GracePeriod = 30 * time.Second
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz", nil)
			r.Header.Set(probe.PeriodHeader, "1s")
			s.probes.Observe(http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), r)
			time.Sleep(500 * time.Millisecond)

			start := time.Now()
			s.awaitProbePause(start, tt.inJob)
			if took := time.Since(start); (took >= 500*time.Millisecond) != tt.waits {
				t.Errorf("%s: the exit took %v, and the next probe was due in 500ms", name, took)
			}
		})
	}
}
