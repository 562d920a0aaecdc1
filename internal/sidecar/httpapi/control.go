package httpapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/connlimit"
	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/pkg/election"
)

const (
	// DefaultRest is how long a candidate does not contend after a step-down, if the request
	// names no duration.
	DefaultRest = 30 * time.Second
	// MaxRest is the longest duration that a request may name.
	MaxRest = 24 * time.Hour
)

const restAllowed = "a duration from 0s to 24h, such as 30s"

// ParseRest parses how long a candidate does not contend after a step-down. The error says
// which values are allowed, and completes a sentence that ends in "want".
func ParseRest(s string) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if err != nil || d < 0 || d > MaxRest {
		return 0, errors.New(restAllowed)
	}
	return d, nil
}

// controlPaths are the routes of the control address. These programs call them:
//   - podlease exec probe: /v1/command/probed and /v1/command/started
//   - the guard: the other routes of /v1/command, and /v1/stopped
//   - the keeper: /v1/command/running
//   - users, apps and the sidecar's hooks: the routes outside /v1/command
var controlPaths = []string{
	"/v1/command", "/v1/command/alive", "/v1/command/ended", "/v1/command/probed", "/v1/command/running",
	"/v1/command/started", "/v1/command/stopping", "/v1/command/succeeded",
	"/v1/drain", "/v1/pause", "/v1/resume", "/v1/retire", "/v1/step-down", "/v1/stopped",
}

// Control is the handler of a candidate's control endpoints.
type Control struct {
	// OnCommandEnd gets what podlease exec says about the end of its command, before the candidate
	// learns of that end. It may be nil.
	OnCommandEnd func(why cause.Cause, killed bool)

	leadership func() election.Leadership
	routes     map[string]http.HandlerFunc
	origin     *http.CrossOriginProtection

	// reports keeps a permit from being granted while the candidate learns that no command runs.
	reports sync.Mutex
}

// NewControlHandler returns the handler of a candidate's control endpoints. It authenticates no
// client, so serve it on a loopback address only (see ListenLoopback). It refuses requests from
// web pages, and requests that reach loopback under another host name.
func NewControlHandler(source Source, verbs Verbs, commands Commands) *Control {
	c := &Control{leadership: source.Leadership, origin: http.NewCrossOriginProtection()}
	c.routes = map[string]http.HandlerFunc{
		"/v1/drain":   c.withHook(verbs, verbs.Drain, election.HookDrain),
		"/v1/pause":   c.withoutQuery(func(*http.Request) error { return verbs.Pause() }),
		"/v1/resume":  c.withHook(verbs, verbs.Resume, election.HookResume),
		"/v1/retire":  c.withHook(verbs, verbs.Retire, election.HookRetire),
		"/v1/stopped": c.withoutQuery(func(r *http.Request) error { return c.stopped(r, verbs, commands) }),
		"/v1/command": func(w http.ResponseWriter, r *http.Request) { connect(w, r, commands) },
		"/v1/command/alive": func(w http.ResponseWriter, r *http.Request) {
			commands.Alive(r.Header.Get(sidecarclient.CommandHeader))
			c.answer(w, nil)
		},
		"/v1/command/probed":   func(w http.ResponseWriter, r *http.Request) { c.commandProbed(w, r, commands) },
		"/v1/command/running":  func(w http.ResponseWriter, r *http.Request) { c.commandRuns(w, r, commands) },
		"/v1/command/started":  func(w http.ResponseWriter, r *http.Request) { c.commandStarted(w, r, commands) },
		"/v1/command/stopping": func(w http.ResponseWriter, r *http.Request) { c.commandStops(w, r, commands) },
		"/v1/command/ended":    func(w http.ResponseWriter, r *http.Request) { c.commandEnded(w, r, verbs, commands) },
		"/v1/command/succeeded": func(w http.ResponseWriter, r *http.Request) {
			extendDeadline(w, time.Minute) // the nodes may need several renewals to confirm it
			c.answer(w, verbs.RecordRun(r.Context()))
		},
		"/v1/step-down": func(w http.ResponseWriter, r *http.Request) { c.stepDown(w, r, verbs) },
	}
	return c
}

// ServeHTTP implements http.Handler.
func (c *Control) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := c.origin.Check(r); err != nil || r.Header.Get("Origin") != "" {
		writeProblem(w, http.StatusForbidden, "requests from web pages are not allowed")
		return
	}
	if !loopbackHost(r.Host) {
		text := fmt.Sprintf("host %q is not allowed: want localhost or a loopback address", r.Host)
		writeProblem(w, http.StatusForbidden, text)
		return
	}
	serve(w, r, c.routes, http.MethodPost)
}

func (c *Control) withoutQuery(verb func(*http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "" {
			text := fmt.Sprintf("query %q is not allowed: want none", r.URL.RawQuery)
			writeProblem(w, http.StatusBadRequest, text)
			return
		}
		c.answer(w, verb(r))
	}
}

// withHook handles a verb that announces the Pod's deletion, or one that takes it back. A request
// from the Pod's own hook gives that order instead.
func (c *Control) withHook(verbs Verbs, verb func() error, order election.HookOrder) http.HandlerFunc {
	return c.withoutQuery(func(r *http.Request) error {
		if r.Header.Get(sidecarclient.HookHeader) == "true" {
			return verbs.FromHook(order)
		}
		return verb()
	})
}

func (c *Control) stepDown(w http.ResponseWriter, r *http.Request, verbs Verbs) {
	rest, err := parseStepDown(r.URL.RawQuery)
	if err != nil {
		writeProblem(w, http.StatusBadRequest, err.Error())
		return
	}
	c.answer(w, verbs.StepDown(rest))
}

func parseStepDown(raw string) (time.Duration, error) {
	values, err := url.ParseQuery(raw)
	if err != nil {
		return 0, fmt.Errorf("query %q is not allowed: want for=30s or none", raw)
	}
	rest := DefaultRest
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch {
		case name != "for":
			return 0, badParameter(name, values.Get(name), "for=30s or no parameter")
		case len(values[name]) != 1:
			return 0, badParameter(name, values[name][1], "it once")
		}
		rest, err = ParseRest(values.Get(name))
		if err != nil {
			return 0, badParameter(name, values.Get(name), err.Error())
		}
	}
	return rest, nil
}

// answer responds with the result of a verb.
func (c *Control) answer(w http.ResponseWriter, err error) {
	var refused *election.RefusedError
	switch {
	case err == nil:
		writeLeadership(w, http.StatusAccepted, c.leadership())
	case errors.As(err, &refused):
		writeProblem(w, http.StatusConflict, refused.Reason)
	default:
		writeProblem(w, http.StatusInternalServerError, err.Error())
	}
}

// loopbackHost reports whether a Host header names loopback. A web page can make its own host
// name resolve to loopback (DNS rebinding), but then the header has that name.
func loopbackHost(hostport string) bool {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		host = hostport
	}
	return sidecarclient.IsLoopback(host)
}

// ErrNotLoopback means that other machines could reach an address.
var ErrNotLoopback = errors.New("not a loopback address")

// CheckLoopback returns an error unless only this machine (in Kubernetes: this Pod) can reach
// the address.
func CheckLoopback(address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("address %q: %w", address, err)
	}
	if !sidecarclient.IsLoopback(host) {
		return fmt.Errorf("address %q: %w", address, ErrNotLoopback)
	}
	return nil
}

// ListenLoopback listens on a loopback address. It refuses a name that resolves to another
// address.
func ListenLoopback(ctx context.Context, address string) (net.Listener, error) {
	if err := CheckLoopback(address); err != nil {
		return nil, err
	}
	ln, err := connlimit.Listen(ctx, address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := ln.Addr().(*net.TCPAddr); !ok || !tcp.IP.IsLoopback() {
		_ = ln.Close()
		return nil, fmt.Errorf("address %q resolves to %v: %w", address, ln.Addr(), ErrNotLoopback)
	}
	return ln, nil
}
