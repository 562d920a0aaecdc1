package workload_test

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/pod/probe"
	"github.com/podlease/podlease/internal/sidecar/workload"
	"github.com/podlease/podlease/pkg/election"
)

// patience limits each wait. It is long, because the machine may be overloaded.
const patience = time.Minute

// run checks an app until the test ends. By default, the interval is 20 ms, and no check times out.
func run(t *testing.T, cfg workload.HealthConfig) *workload.Health {
	t.Helper()
	cfg.Interval, cfg.Timeout = cmp.Or(cfg.Interval, 20*time.Millisecond), cmp.Or(cfg.Timeout, patience)
	h := workload.NewHealth(cfg)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		h.Run(ctx)
		close(ended)
	}()
	t.Cleanup(func() { cancel(); <-ended })
	return h
}

// eventually waits until f returns true or the test times out.
func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !f(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timeout: want " + what)
		}
	}
}

func healthy(h *workload.Health) bool   { ok, _ := h.Healthy(); return ok }
func unhealthy(h *workload.Health) bool { return !healthy(h) }
func stopped(h *workload.Health) bool   { return h.Stopped(time.Time{}) }

// app answers with a status that the test sets, and counts requests.
type app struct {
	status   atomic.Int32
	requests atomic.Int32
}

func (a *app) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	a.requests.Add(1)
	w.Header().Set("Location", "http://example.invalid/")
	w.WriteHeader(int(a.status.Load()))
}

func (a *app) answers(status int) { a.status.Store(int32(status)) }

func TestStatuses(t *testing.T) {
	for status, want := range map[int]bool{
		200: true, 204: true, 302: true, 399: true, 400: false, 404: false, 500: false, 503: false,
	} {
		a := &app{}
		a.answers(status)
		server := httptest.NewServer(a)
		h := run(t, workload.HealthConfig{Check: check(t, server.URL+"/healthz")})
		if want {
			eventually(t, "healthy", func() bool { return healthy(h) })
		} else {
			eventually(t, "unhealthy, with the status as the reason", func() bool {
				ok, why := h.Healthy()
				return !ok && strings.Contains(why, http.StatusText(status))
			})
		}
		server.Close()
	}
}

func TestNotHealthyBeforeTheFirstAnswer(t *testing.T) {
	h := workload.NewHealth(workload.HealthConfig{Check: check(t, "tcp://127.0.0.1:1")})
	if ok, why := h.Healthy(); ok || why != "starting" {
		t.Errorf("healthy %v, because %q, want unhealthy, because it is starting", ok, why)
	}
	if stopped(h) {
		t.Error("stopped before the first check")
	}
}

func TestUnhealthyAfterConsecutiveFailuresAndHealthyAfterOneSuccess(t *testing.T) {
	a := &app{}
	a.answers(200)
	server := httptest.NewServer(a)
	t.Cleanup(server.Close)
	h := run(t, workload.HealthConfig{Check: check(t, server.URL), Failures: 3})
	eventually(t, "healthy", func() bool { return healthy(h) })

	a.answers(500)
	before := a.requests.Load()
	eventually(t, "unhealthy", func() bool { return unhealthy(h) })
	if failures := a.requests.Load() - before; failures < 3 {
		t.Errorf("unhealthy after %d failures, want 3", failures)
	}
	a.answers(200)
	eventually(t, "healthy again", func() bool { return healthy(h) })
}

func TestTCP(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	h := run(t, workload.HealthConfig{Check: check(t, "tcp://"+ln.Addr().String()), Failures: 2})
	eventually(t, "healthy", func() bool { return healthy(h) })
	if stopped(h) {
		t.Error("stopped although the app listens")
	}
	ln.Close()
	eventually(t, "unhealthy", func() bool { return unhealthy(h) })
	if !stopped(h) {
		t.Error("not stopped although no program listens")
	}
	if h.Stopped(time.Now().Add(time.Hour)) {
		t.Error("stopped because of a check that began too early")
	}
}

func TestCertificateIsNotVerified(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(server.Close)
	h := run(t, workload.HealthConfig{Check: check(t, server.URL)})
	eventually(t, "healthy", func() bool { return healthy(h) })
}

func TestStoppedBringsTheNextCheckForward(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	h := run(t, workload.HealthConfig{Check: check(t, server.URL), Interval: time.Hour})
	eventually(t, "healthy", func() bool { return healthy(h) })
	server.Close()
	eventually(t, "stopped", func() bool { return stopped(h) }) // otherwise the next check is an hour away
}

func TestAnAppThatDoesNotAnswerHasNotStopped(t *testing.T) {
	asked := make(chan struct{}, 100)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)
	h := run(t, workload.HealthConfig{Check: check(t, server.URL), Timeout: 200 * time.Millisecond})
	for range 3 {
		<-asked
	}
	if healthy(h) || stopped(h) {
		t.Errorf("healthy %v, stopped %v, want false and false", healthy(h), stopped(h))
	}
}

func TestRedirects(t *testing.T) {
	var followed atomic.Int32
	mux := http.NewServeMux()
	mux.HandleFunc(
		"/local", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/broken", http.StatusFound) },
	)
	mux.HandleFunc("/broken", func(w http.ResponseWriter, _ *http.Request) {
		followed.Add(1)
		w.WriteHeader(http.StatusInternalServerError)
	})
	mux.HandleFunc("/away", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://example.invalid/", http.StatusFound)
	})
	mux.HandleFunc(
		"/loop", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/loop", http.StatusFound) },
	)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	local := run(t, workload.HealthConfig{Check: check(t, server.URL+"/local")})
	eventually(t, "a second request after a redirect", func() bool { return followed.Load() > 1 })
	if healthy(local) {
		t.Error("healthy although the target of the redirect is not")
	}
	away := run(t, workload.HealthConfig{Check: check(t, server.URL+"/away")})
	eventually(t, "a redirect to another host to count as healthy", func() bool { return healthy(away) })
	loop := run(t, workload.HealthConfig{Check: check(t, server.URL+"/loop")})
	eventually(
		t, "an error about redirects", func() bool { _, why := loop.Healthy(); return strings.Contains(why, "redirects") },
	)
}

func check(t *testing.T, address string) func(context.Context) error {
	t.Helper()
	target, err := probe.ParseLocal(address, nil)
	if err != nil {
		t.Fatal(err)
	}
	return target.Check
}

func TestTheFieldsOfAProbeCount(t *testing.T) {
	// Each character is one second: + passes or is healthy, - fails or is unhealthy, s passes after 1.5 s.
	for name, tt := range map[string]struct {
		spec      probe.Spec
		app, want string
	}{
		"a failure below the threshold":   {probe.Spec{PeriodSeconds: 10, FailureThreshold: 6}, "+----++", "+++++++"},
		"a failure above the threshold":   {probe.Spec{PeriodSeconds: 2}, "+------+", "+++++--+"},
		"a success restarts the count":    {probe.Spec{PeriodSeconds: 2}, "+---+---+", "+++++++++"},
		"a threshold of one":              {probe.Spec{PeriodSeconds: 1, FailureThreshold: 1}, "+-+", "+-+"},
		"a blip within a long period":     {probe.Spec{FailureThreshold: 1}, "+-+---", "+++++-"},
		"the success threshold":           {probe.Spec{PeriodSeconds: 2, SuccessThreshold: 2}, "++-++++", "-----++"},
		"a slow reply within the timeout": {probe.Spec{TimeoutSeconds: 5}, "ssss", "-+++"},
		"a slow reply after the timeout":  {probe.Spec{}, "ssss", "----"},
		"huge numbers":                    {probe.Spec{PeriodSeconds: 1 << 30, SuccessThreshold: 1 << 30}, "++", "--"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := run(t, workload.HealthConfig{Interval: time.Second, Check: scripted(tt.app)}.WithProbe(tt.spec))
				time.Sleep(900 * time.Millisecond)
				for second, want := range tt.want {
					if got := healthy(h); got != (want == '+') {
						t.Errorf("second %d: healthy is %v, want %c", second, got, want)
					}
					time.Sleep(time.Second)
				}
			})
		})
	}
}

// scripted returns a check with one result for each second.
func scripted(results string) func(context.Context) error {
	start := time.Now()
	return func(ctx context.Context) error {
		switch results[min(int(time.Since(start).Seconds()), len(results)-1)] {
		case '-':
			return errors.New("sick")
		case 's':
			select {
			case <-time.After(1500 * time.Millisecond):
			case <-ctx.Done():
			}
		}
		return ctx.Err()
	}
}

func TestAnAppThatHasStoppedIsNotTolerated(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	h := run(t, workload.HealthConfig{Check: check(t, server.URL)})
	h.Tolerate(true)
	eventually(t, "a failed check", h.Failing)
	if state, why := h.Obstacle(); state != "" {
		t.Errorf("obstacle %q, want none while the app listens", why)
	}
	server.Close()
	eventually(t, "stopped", func() bool { return stopped(h) })
	if state, _ := h.Obstacle(); state != election.StateUnhealthy {
		t.Errorf("state %q, want unhealthy", state)
	}
}
