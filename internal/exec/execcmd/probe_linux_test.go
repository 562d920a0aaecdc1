package execcmd

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// running reports whether a command runs in this container, and for how long.
type running func() (bool, time.Duration, error)

// probed runs podlease exec probe.
func probed(t *testing.T, running running, args ...string) (code int, output string) {
	t.Helper()
	return probedWithin(t, time.Minute, running, args...) // a busy machine must not lose a request
}

// probedWithin is like probed, but with a limit for each request to the sidecar.
func probedWithin(t *testing.T, limit time.Duration, running running, args ...string) (code int, output string) {
	t.Helper()
	var out, errOut strings.Builder
	var opt ProbeOptions
	flags := settings.NewFlags("probe")
	opt.AddFlags(flags)
	arguments := flags.Arguments()
	err := flags.Parse(args, nil)
	if err == nil {
		err = opt.Complete(flags, *arguments)
	}
	opt.sidecarTimeout = limit
	switch p := (Process{Stdout: &out, Stderr: &errOut}); {
	case err != nil:
	case running == nil:
		err = opt.Run(t.Context(), p)
	default:
		err = opt.drop(t.Context(), p, opt.run(t.Context(), p, running))
	}
	return exit.Report(err, "podlease", &errOut), out.String() + errOut.String()
}

func commandRunsFor(d time.Duration) running {
	return func() (bool, time.Duration, error) { return true, d, nil }
}

func noCommandRuns() (bool, time.Duration, error) { return false, 0, nil }

func TestProbeFailsOnlyIfACommandRunsAndIsUnhealthy(t *testing.T) {
	unhealthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/ok" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer unhealthy.Close()
	unknown := func() (bool, time.Duration, error) { return false, 0, errors.New("no /proc") }
	for name, tc := range map[string]struct {
		running running
		args    []string
		code    int
	}{
		"standby":                     {noCommandRuns, []string{unhealthy.URL}, 0},
		"standby, command":            {noCommandRuns, []string{"--", "/bin/false"}, 0},
		"active and unhealthy":        {commandRunsFor(time.Hour), []string{unhealthy.URL}, 1},
		"active and healthy":          {commandRunsFor(time.Hour), []string{unhealthy.URL + "/ok"}, 0},
		"active, command fails":       {commandRunsFor(time.Hour), []string{"--", "/bin/sh", "-c", "exit 7"}, 7},
		"active, command succeeds":    {commandRunsFor(time.Hour), []string{"--", "/bin/true"}, 0},
		"active, no such command":     {commandRunsFor(time.Hour), []string{"--", "/bin/none"}, 1},
		"active, too slow":            {commandRunsFor(time.Hour), []string{"--timeout=20ms", "--", "/bin/sleep", "600"}, 1},
		"just started":                {commandRunsFor(time.Second), []string{"--grace=30s", unhealthy.URL}, 0},
		"just started, command fails": {commandRunsFor(time.Second), []string{"--grace=30s", "--", "/bin/false"}, 0},
		"after the grace time":        {commandRunsFor(31 * time.Second), []string{"--grace=30s", unhealthy.URL}, 1},
		"unknown whether it runs":     {unknown, []string{unhealthy.URL + "/ok"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			if code, output := probed(t, tc.running, tc.args...); code != tc.code {
				t.Errorf("exit code %d, want %d: %s", code, tc.code, output)
			}
		})
	}
}

func TestOnlyALivenessProbePassesWithoutItsProgram(t *testing.T) {
	dropped := make(chan string, 1)
	sidecar := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if cause := r.URL.Query().Get("dropped"); cause != "" {
			dropped <- cause
		}
	}))
	defer sidecar.Close()
	for args, want := range map[string]int{
		"--grace=0s -- no-such-program":                      0,
		"--grace=0s -- /bin/none":                            0,
		"--grace=0s -- /etc/passwd":                          0,
		"--grace=0s -- /bin/sh -c no-such-program":           127,
		"--grace=0s --probe-kind=startup -- no-such-program": 1,
		"-- no-such-program":                                 1,
	} {
		words := strings.Fields("--timeout=1m --report-to=" + sidecar.URL + " " + args)
		if code, output := probed(t, commandRunsFor(time.Hour), words...); code != want {
			t.Errorf("%s: exit code %d, want %d: %s", args, code, want, output)
		}
		if reported := len(dropped) > 0 && strings.Contains(<-dropped, words[len(words)-1]); reported != (want == 0) {
			t.Errorf("%s: the sidecar learns of a missing program: %t", args, reported)
		}
	}
}

// The kubelet counts a probe that exceeds its timeout as failed, whatever its result would be.
func TestProbeDoesNotAskAnAppThatMayStillStart(t *testing.T) {
	app := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("the probe has waited for the app")
	}))
	defer app.Close()
	if code, output := probed(t, commandRunsFor(time.Second), "--grace=30s", app.URL); code != 0 {
		t.Errorf("exit code %d, want 0: %s", code, output)
	}
}

func TestProbePassesIfTheTermEndsDuringItsCheck(t *testing.T) {
	runs := false
	endsMeanwhile := func() (bool, time.Duration, error) { runs = !runs; return runs, time.Hour, nil }
	if code, output := probed(t, endsMeanwhile, "--", "/bin/false"); code != 0 {
		t.Errorf("exit code %d, want 0: %s", code, output)
	}
}

func TestOnlyAReadinessProbeOfARunningCommandIsReported(t *testing.T) {
	reports := make(chan string, 1)
	sidecar := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reports <- r.URL.Query().Get("passed")
		http.NotFound(w, r) // like an older sidecar
	}))
	defer sidecar.Close()
	for name, tc := range map[string]struct {
		running      running
		args, report string
		code         int
	}{
		"ready":    {commandRunsFor(time.Second), "-- /bin/true", "true", 0},
		"unready":  {commandRunsFor(time.Second), "-- /bin/false", "false", 1},
		"standby":  {noCommandRuns, "-- /bin/true", "", 0},
		"liveness": {commandRunsFor(time.Second), "--grace=0s -- /bin/true", "", 0},
	} {
		code, _ := probed(t, tc.running, strings.Fields("--timeout=10m --report-to="+sidecar.URL+" "+tc.args)...)
		report := ""
		if len(reports) > 0 {
			report = <-reports
		}
		if code != tc.code || report != tc.report {
			t.Errorf("%s: exit code %d and report %q, want %d and %q", name, code, report, tc.code, tc.report)
		}
	}
}

// fakeSidecar records the reports of probes. Its startup probe has passed after such a report.
func fakeSidecar(t *testing.T, active bool) (address string, reports func() string) {
	t.Helper()
	var mu sync.Mutex
	var got []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		switch q := r.URL.Query(); {
		case r.URL.Path == "/v1/command/probed":
			got = append(got, q.Get("container")+"/"+q.Get("kind")+"="+q.Get("passed"))
			w.WriteHeader(http.StatusAccepted)
		case r.URL.Path != "/v1/command/started":
		case slices.Contains(got, q.Get("container")+"/"+q.Get("kind")+"=true"):
			w.WriteHeader(http.StatusAccepted)
		default:
			w.WriteHeader(http.StatusConflict)
		}
		now := time.Now()
		_ = json.NewEncoder(w).Encode(sidecarclient.Document{
			Lock: "shop/a", Role: map[bool]string{true: "active", false: "standby"}[active], Active: active,
			StateSince: sidecarclient.Time{Time: now.Add(-time.Minute)}, AsOf: sidecarclient.Time{Time: now},
		})
	}))
	t.Cleanup(server.Close)
	return server.URL, func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(got, " ")
	}
}

func TestProbeOfAnotherContainerFollowsTheSidecar(t *testing.T) {
	for name, tc := range map[string]struct {
		active       bool
		args, report string
		code         int
	}{
		"standby":                  {false, "", "nginx/readiness=false", 0},
		"standby, liveness":        {false, "--grace=0s", "", 0},
		"active":                   {true, "", "nginx/readiness=false", 1},
		"the command still starts": {true, "--grace=61s", "", 0},
		"the start is over":        {true, "--grace=59s", "", 1},
	} {
		sidecar, reports := fakeSidecar(t, tc.active)
		code, _ := probed(t, nil, strings.Fields("--timeout=10m --container=nginx --role-from="+sidecar+
			" --report-to="+sidecar+" "+tc.args+" -- /bin/false")...)
		if code != tc.code || reports() != tc.report {
			t.Errorf("%s: exit code %d and reports %q, want %d and %q", name, code, reports(), tc.code, tc.report)
		}
	}
}

// slowSidecar answers no request until the check has created the file.
func slowSidecar(t *testing.T, active bool) (address, file string) {
	t.Helper()
	behind, _ := fakeSidecar(t, active)
	file = filepath.Join(t.TempDir(), "checked")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := os.Stat(file); err != nil {
			<-r.Context().Done()
			return
		}
		target, _ := url.Parse(behind)
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL, file
}

func TestASlowSidecarDoesNotChangeTheResultOfAProbe(t *testing.T) {
	const fails = `touch "$0"; exit 7`
	for name, tc := range map[string]struct {
		active      bool
		flag, check string
		code        int
	}{
		"the active Pod fails":     {true, "--grace=0s", fails, 7},
		"the active Pod passes":    {true, "--grace=0s", "true", 0},
		"a standby fails":          {false, "--grace=0s", fails, 0},
		"the command still starts": {true, "--grace=61s", fails, 0},
	} {
		sidecar, file := slowSidecar(t, tc.active)
		if code, output := probedWithin(t, 20*time.Millisecond, nil, "--timeout=10m", "--role-from="+sidecar, tc.flag,
			"--", "/bin/sh", "-c", tc.check, file); code != tc.code {
			t.Errorf("%s: exit code %d, want %d: %s", name, code, tc.code, output)
		}
	}
}

func TestOnlyASidecarThatIsGoneExcusesAFailureWithoutAReply(t *testing.T) {
	frozen, _ := slowSidecar(t, true)
	const limit = 20 * time.Millisecond
	if code, _ := probedWithin(t, limit, nil, "--timeout=100ms", "--role-from="+frozen, "--", "/bin/false"); code != 1 {
		t.Errorf("exit code %d beside a frozen sidecar, want 1", code)
	}
	if code, _ := probedWithin(t, limit, commandRunsFor(time.Second), "--start-limit=1m", "--report-to="+frozen,
		"--", "/bin/false"); code != 1 {
		t.Errorf("exit code %d within the start limit beside a frozen sidecar, want 1", code)
	}
	gone := httptest.NewServer(nil)
	gone.Close()
	if code, output := probed(t, nil, "--role-from="+gone.URL, "--", "/bin/false"); code != 0 {
		t.Errorf("exit code %d without a sidecar, want 0: %s", code, output)
	}
}

func TestReadinessProbeRunsTheStartupProbeUntilThatHasPassed(t *testing.T) {
	sidecar, reports := fakeSidecar(t, true)
	for _, step := range []struct {
		startup string
		code    int
	}{{"exit 3", 3}, {"exit 0", 0}, {"exit 3", 0}} {
		if code, output := probed(t, commandRunsFor(time.Second), "--timeout=10m", "--startup-timeout=10m",
			"--container=app", "--report-to="+sidecar, "--startup-command=/bin/sh\x1f-c\x1f"+step.startup,
			"--", "/bin/true"); code != step.code {
			t.Errorf("%s: exit code %d, want %d: %s", step.startup, code, step.code, output)
		}
	}
	if want := "app/startup=false app/startup=true app/readiness=true app/readiness=true"; reports() != want {
		t.Errorf("reports %q, want %q", reports(), want)
	}
}

func TestWithinTheStartLimitAFailureCountsOnlyAfterASuccess(t *testing.T) {
	sidecar, _ := fakeSidecar(t, true)
	for i, step := range []struct {
		age   time.Duration
		check string
		code  int
	}{{time.Second, "false", 0}, {time.Hour, "false", 1}, {time.Second, "true", 0}, {time.Second, "false", 1}} {
		if code, output := probed(t, commandRunsFor(step.age), "--timeout=10m", "--start-limit=1m", "--container=app",
			"--report-to="+sidecar, "--", "/bin/"+step.check); code != step.code {
			t.Errorf("step %d: exit code %d, want %d: %s", i, code, step.code, output)
		}
	}
}

func TestInvalidProbeFailsWithOneLineAndExitCode2(t *testing.T) {
	for says, args := range map[string][]string{
		"want one target":        {},
		"want one target, ":      {"http://a", "http://b"},
		`such as http`:           {"--"},
		`or grpc`:                {"http://a", "--", "true"},
		`"shop:80"`:              {"shop:80"},
		`--timeout "0s"`:         {"--timeout=0s", "http://a"},
		`--report-to "8485"`:     {"--report-to=8485", "--", "true"},
		`--role-from "8484"`:     {"--role-from=8484", "--", "true"},
		`--startup-timeout "0s"`: {"--startup-timeout=0s", "--", "true"},
		`--grace "-1s"`:          {"--grace=-1s", "http://a"},
		`"Host"`:                 {"--header=Host", "http://a"},
		`"Host: x"`:              {"--header=Host: x", "tcp://a:1"},
		`--header "Host: x"`:     {"--header=Host: x", "--", "true"},
		`unknown flag "--to"`:    {"--to=1", "http://a"},
	} {
		code, output := probed(t, commandRunsFor(0), args...)
		if code != 2 || !strings.Contains(output, says) || strings.Count(output, "\n") != 1 {
			t.Errorf("%q: exit code %d, %q; want 2 and one line with %s", args, code, output, says)
		}
	}
}
