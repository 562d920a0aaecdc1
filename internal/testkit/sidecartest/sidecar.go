package sidecartest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/child"
)

// readyTimeout limits the wait until a new sidecar listens. It is long, because the machine may be
// overloaded.
const readyTimeout = 20 * time.Second

// Sidecar is a running sidecar.
type Sidecar struct {
	*child.Process
	// Name is its identity.
	Name string
	// Addr and Control are the addresses of the read-only and the control endpoints, as host:port.
	Addr, Control string

	tb TB
}

// Options describe a sidecar to start.
type Options struct {
	Name  string
	Lock  string
	Redis []string
	// Addr and Control are the addresses to listen on. Empty means a free port on loopback.
	Addr, Control string
	// Args are extra flags. They override the flags that Start sets. Without a --ttl=, the lease
	// outlasts the spec: see [WithDefaultLease].
	Args []string
	Env  []string
	// Stderr gets the log. If it is nil, Output has the log.
	Stderr io.Writer
}

// Start starts a sidecar and waits until it listens. The sidecar runs without Kubernetes and
// without quarantine, with --native-sidecar. The test kills it at the end.
func (p Program) Start(tb TB, opt Options) *Sidecar {
	tb.Helper()
	s := &Sidecar{Name: opt.Name, Addr: addrOr(tb, opt.Addr), Control: addrOr(tb, opt.Control), tb: tb}
	args := append([]string{
		"--lock=" + opt.Lock, "--redis=" + strings.Join(opt.Redis, ","), "--identity=" + opt.Name,
		"--listen=" + s.Addr, "--control-listen=" + s.Control,
		"--publish=none", "--quarantine=0s", "--native-sidecar",
	}, WithDefaultLease(opt.Args...)...)
	cmd := exec.CommandContext(context.Background(), string(p), args...)
	cmd.Env, cmd.Stderr = Environment(opt.Env...), opt.Stderr
	process, err := child.Start(cmd)
	if err != nil {
		tb.Fatalf("sidecartest: start %s: %v", opt.Name, err)
	}
	s.Process = process
	tb.Cleanup(s.end)
	s.waitListening()
	return s
}

// end kills the sidecar, and logs its output if the test failed.
func (s *Sidecar) end() {
	_ = s.Kill()
	if s.tb.Failed() {
		s.tb.Logf("--- output of %s (%s):\n%s", s.Name, s.Addr, s.Output())
	}
}

func addrOr(tb TB, given string) string {
	tb.Helper()
	if given != "" {
		return given
	}
	port, err := child.FreePort()
	if err != nil {
		tb.Fatalf("sidecartest: %v", err)
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
}

func (s *Sidecar) waitListening() {
	s.tb.Helper()
	for end := time.Now().Add(readyTimeout); ; time.Sleep(2 * time.Millisecond) {
		_, err := s.Get(context.Background(), "/v1/leadership")
		if err == nil {
			return
		}
		if state := s.Ended(); state != nil {
			s.tb.Fatalf("sidecartest: %s ended before it listened (%v):\n%s", s.Name, state, s.Output())
		}
		if time.Now().After(end) {
			s.tb.Fatalf("sidecartest: %s does not listen after %v: %v\n%s", s.Name, readyTimeout, err, s.Output())
		}
	}
}

// Terminate sends SIGTERM.
func (s *Sidecar) Terminate() { s.must("terminate", s.Signal(syscall.SIGTERM)) }

// Crash kills the sidecar with SIGKILL.
func (s *Sidecar) Crash() { s.must("kill", s.Kill()) }

// ExitCode waits until the sidecar ends, and returns its exit code, or -1 if a signal ended it.
func (s *Sidecar) ExitCode(ctx context.Context) (int, error) {
	select {
	case <-s.Done():
		return s.Ended().ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("%s still runs: %w", s.Name, ctx.Err())
	}
}

func (s *Sidecar) must(action string, err error) {
	s.tb.Helper()
	if err != nil {
		s.tb.Fatalf("sidecartest: %s %s: %v", action, s.Name, err)
	}
}

// Response is a complete HTTP response.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// client opens a new connection for each request, because sidecars end and start again.
var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: readyTimeout}

// Get sends a GET request to the read-only endpoints.
func (s *Sidecar) Get(ctx context.Context, path string) (Response, error) {
	return s.Do(ctx, http.MethodGet, s.Addr, path)
}

// Post sends a POST request to the control endpoints.
func (s *Sidecar) Post(ctx context.Context, path string) (Response, error) {
	return s.Do(ctx, http.MethodPost, s.Control, path)
}

// Do sends a request to addr.
func (s *Sidecar) Do(ctx context.Context, method, addr, path string) (Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, nil)
	if err != nil {
		return Response{}, err
	}
	response, err := client.Do(request)
	if err != nil {
		return Response{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return Response{Status: response.StatusCode, Header: response.Header, Body: string(body)}, err
}

// Leadership is the leadership document.
type Leadership struct {
	Lock         string    `json:"lock"`
	Identity     string    `json:"identity"`
	Role         string    `json:"role"`
	Active       bool      `json:"active"`
	Holder       string    `json:"holder"`
	FencingToken uint64    `json:"fencingToken"`
	Term         string    `json:"term"`
	Since        time.Time `json:"since"`
	ValidForMs   int64     `json:"validForMs"`
	Quorum       struct {
		Size   int `json:"size"`
		Needed int `json:"needed"`
		Held   int `json:"held"`
	} `json:"quorum"`
	Draining bool      `json:"draining"`
	Reason   string    `json:"reason"`
	AsOf     time.Time `json:"asOf"`
}

// Leadership requests the leadership document.
func (s *Sidecar) Leadership(ctx context.Context) (Leadership, error) {
	response, err := s.Get(ctx, "/v1/leadership")
	if err != nil {
		return Leadership{}, err
	}
	var doc Leadership
	if err := json.Unmarshal([]byte(response.Body), &doc); err != nil {
		return Leadership{}, fmt.Errorf("leadership document %q: %w", response.Body, err)
	}
	return doc, nil
}

// Metric requests the metrics, and returns their SumOf.
func (s *Sidecar) Metric(ctx context.Context, name string, labels ...string) (sum float64, found bool, err error) {
	response, err := s.Get(ctx, "/metrics")
	if err != nil {
		return 0, false, err
	}
	return SumOf(response.Body, name, labels...)
}

// SumOf returns the sum of a page's samples of a metric that have the given labels, each written as
// `name="value"`. If there is no such sample, found is false.
func SumOf(page, name string, labels ...string) (sum float64, found bool, err error) {
	sample := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + `(\{.*\})? (\S+)$`)
	for _, m := range sample.FindAllStringSubmatch(page, -1) {
		if !hasAll(m[1], labels) {
			continue
		}
		value, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			return 0, false, fmt.Errorf("metric %s: %w", m[0], err)
		}
		sum, found = sum+value, true
	}
	return sum, found, nil
}

func hasAll(text string, parts []string) bool {
	for _, p := range parts {
		if !strings.Contains(text, p) {
			return false
		}
	}
	return true
}
