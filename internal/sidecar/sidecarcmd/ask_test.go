package sidecarcmd

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/sidecar/httpapi"
	"github.com/podlease/podlease/internal/sidecar/workload"
	"github.com/podlease/podlease/pkg/election"
)

// fakeCandidate records its subcommands.
type fakeCandidate struct {
	refusal     error
	subcommands []string
}

func (c *fakeCandidate) record(subcommand string) error {
	c.subcommands = append(c.subcommands, subcommand)
	return c.refusal
}

func (c *fakeCandidate) Drain() error                    { return c.record("drain") }
func (c *fakeCandidate) StepDown(d time.Duration) error  { return c.record("step-down " + d.String()) }
func (c *fakeCandidate) Pause() error                    { return c.record("pause") }
func (c *fakeCandidate) Resume() error                   { return c.record("resume") }
func (c *fakeCandidate) Stopped() error                  { return c.record("stopped") }
func (c *fakeCandidate) Retire() error                   { return c.record("retire") }
func (c *fakeCandidate) CommandEnded(bool, bool) error   { return c.record("ended") }
func (c *fakeCandidate) RecordRun(context.Context) error { return c.record("succeeded") }
func (c *fakeCandidate) Changed() <-chan struct{}        { return nil }
func (c *fakeCandidate) Health() election.Health         { return election.Health{} }
func (c *fakeCandidate) Nodes() []election.NodeState     { return nil }

func (c *fakeCandidate) FromHook(o election.HookOrder) error {
	return map[election.HookOrder]func() error{
		election.HookDrain: c.Drain, election.HookRetire: c.Retire, election.HookResume: c.Resume,
	}[o]()
}

func (c *fakeCandidate) Leadership() election.Leadership {
	return election.Leadership{Lock: "orders", Identity: "shop/a", Role: election.Standby, Reason: "draining"}
}

// start serves the control endpoints until the test ends.
func (c *fakeCandidate) start(t *testing.T) (address string) {
	t.Helper()
	server := httptest.NewServer(httpapi.NewControlHandler(c, c, &workload.Command{}))
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://")
}

func TestSubcommandSendsItsRequest(t *testing.T) {
	tests := map[string]struct {
		args []string
		want string
	}{
		"drain":                 {[]string{"drain"}, "drain"},
		"retire":                {[]string{"retire"}, "retire"},
		"pause":                 {[]string{"pause"}, "pause"},
		"resume":                {[]string{"resume"}, "resume"},
		"stopped":               {[]string{"stopped"}, "stopped"},
		"step-down":             {[]string{"step-down"}, "step-down 30s"},
		"step-down for":         {[]string{"step-down", "--for=5m"}, "step-down 5m0s"},
		"step-down for no time": {[]string{"step-down", "--for", "0s"}, "step-down 0s"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			c := &fakeCandidate{}
			env := []string{"PODLEASE_CONTROL_LISTEN=" + c.start(t), "HTTP_PROXY=http://192.0.2.1:1"}
			code, stdout, stderr := runWith(t, env, tt.args...)
			if code != 0 || stderr != "" {
				t.Fatalf("exit code %d, stderr %q, want 0 and no error message", code, stderr)
			}
			if stdout != "lock orders: shop/a is standby, draining\n" {
				t.Errorf("output %q, want the sidecar's new state in one line", stdout)
			}
			if len(c.subcommands) != 1 || c.subcommands[0] != tt.want {
				t.Errorf("subcommands %q, want %q", c.subcommands, tt.want)
			}
		})
	}
}

func TestSubcommandReportsARefusal(t *testing.T) {
	c := &fakeCandidate{refusal: &election.RefusedError{Reason: "nothing is held"}}
	code, stdout, stderr := runWith(t, nil, "stopped", "--control-listen="+c.start(t))
	if code != exit.Other || stdout != "" || !strings.Contains(
		stderr, "nothing is held",
	) || strings.Count(stderr, "\n") != 1 {
		t.Errorf("exit code %d, output %q, stderr %q, want 1 and one line with the reason for the refusal",
			code, stdout, stderr)
	}
}

func TestSubcommandReportsThatNoSidecarRuns(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := ln.Addr().String()
	ln.Close()
	code, _, stderr := runWith(t, nil, "drain", "--control-listen="+address)
	if code != exit.Other || !strings.Contains(stderr, address) || !strings.Contains(stderr, "--control-listen") {
		t.Errorf("exit code %d, stderr %q, want 1 and a message that names the address and --control-listen", code, stderr)
	}
}

func TestSubcommandEndsAtTheTimeout(t *testing.T) {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(silent.Close)
	address := strings.TrimPrefix(silent.URL, "http://")
	code, _, stderr := runWith(t, nil, "drain", "--timeout=50ms", "--control-listen="+address)
	if code != exit.Other || !strings.Contains(stderr, address) {
		t.Errorf("exit code %d, stderr %q, want 1 and a message that names the address", code, stderr)
	}
}

func TestSubcommandReportsTheStatusOfAnotherServer(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(other.Close)
	code, _, stderr := runWith(t, nil, "drain", "--control-listen="+strings.TrimPrefix(other.URL, "http://"))
	if code != exit.Other || !strings.Contains(stderr, "404") {
		t.Errorf("exit code %d, stderr %q, want 1 and a message with the status 404", code, stderr)
	}
}

func TestSubcommandRefusesWrongValues(t *testing.T) {
	tests := map[string]struct {
		args []string
		want []string
	}{
		"not loopback": {
			[]string{"drain", "--control-listen=10.0.0.1:1"}, []string{"--control-listen", "loopback"},
		},
		"--timeout is zero":          {[]string{"drain", "--timeout=0s"}, []string{"--timeout", "above 0s"}},
		"--for is negative":          {[]string{"step-down", "--for=-1s"}, []string{"--for", "0s to 24h"}},
		"--for is too long":          {[]string{"step-down", "--for=25h"}, []string{"--for", "0s to 24h"}},
		"flag of another subcommand": {[]string{"drain", "--for=1s"}, []string{"--for", "unknown flag"}},
		"an argument":                {[]string{"drain", "now"}, []string{"now"}},
		"no such command": {[]string{"reboot"}, []string{
			`unknown command "reboot"`, "drain, step-down, pause, resume, stopped", "--help",
		}},
		"--for is not a duration": {[]string{"step-down", "--for=soon"}, []string{"--for", `"soon"`}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			code, stdout, stderr := runWith(t, nil, tt.args...)
			assertUsageError(t, code, stdout, stderr)
			for _, want := range tt.want {
				if !strings.Contains(stderr, want) {
					t.Errorf("message %q does not contain %q", stderr, want)
				}
			}
		})
	}
}

func TestSubcommandHelp(t *testing.T) {
	for _, v := range subcommands {
		code, stdout, _ := runWith(t, nil, v.name, "--help")
		if code != 0 || !strings.Contains(stdout, v.about) || !strings.Contains(stdout, "PODLEASE_CONTROL_LISTEN") {
			t.Errorf("%s: exit code %d, help %q, want 0 and the help of this subcommand", v.name, code, stdout)
		}
	}
}
