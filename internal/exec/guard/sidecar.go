//go:build unix

package guard

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/lease/permits"
	"github.com/podlease/podlease/internal/pod/sidecarclient"
	"github.com/podlease/podlease/pkg/election"
)

const (
	// requestTimeout bounds one request to the sidecar, which is on loopback.
	requestTimeout = 500 * time.Millisecond
	// streamRetry is the wait before the guard opens the event stream again.
	streamRetry = time.Second
	// heartbeatInterval is the least time between two heartbeats. They go with the requests, so a guard
	// whose loop hangs sends none.
	heartbeatInterval = 750 * time.Millisecond
	// connectRetry is the wait before the guard connects again after the sidecar closed the
	// connection.
	connectRetry = 200 * time.Millisecond
)

// Sidecar is the leadership of a sidecar on loopback. Only replies to requests extend a term,
// because the guard knows when it sent the request. After an event of the stream, the guard sends
// the next request at once.
type Sidecar struct {
	// URL is the address of the read-only endpoints, and Control that of the control endpoints.
	URL, Control string
	Clock        func() time.Duration
	Log          logr.Logger

	id     string // see sidecarclient.CommandHeader
	client *http.Client
	start  *latestStart
	old    bool // the sidecar grants no permits; only Follow uses it

	mu   sync.Mutex
	hold hold
}

// NewSidecar returns the leadership of the sidecar at these addresses.
func NewSidecar(address, control string, clock func() time.Duration, log logr.Logger) *Sidecar {
	return &Sidecar{
		URL: address, Control: control, Clock: clock, Log: log, id: rand.Text(),
		client: sidecarclient.Direct(), start: newLatestStart(),
	}
}

// LeadContainer lets the sidecar see when this process ends, which must be the first one of its
// container. Without that, the sidecar waits for the permit's deadline after the container was killed.
// Call it before Follow. The caller must call end.
func (s *Sidecar) LeadContainer() (end func()) {
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: permits.ContainerSocket(s.id), Net: "unixgram"})
	if err != nil {
		return func() {}
	}
	return func() { _ = socket.Close() }
}

// Follow implements Leadership.
func (s *Sidecar) Follow(ctx context.Context, report func(Reply)) error {
	defer s.client.CloseIdleConnections()
	var helpers sync.WaitGroup
	defer helpers.Wait()
	// Try to connect before the first request. Otherwise a sidecar with --require-command replies
	// that no command is connected.
	tried := make(chan struct{})
	helpers.Go(func() { s.connect(ctx, sync.OnceFunc(func() { close(tried) })) })
	select {
	case <-tried:
	case <-ctx.Done():
	}
	changes := make(chan Reply)
	helpers.Go(func() { s.stream(ctx, changes) })
	var change *Reply
	var last Reply // without an error
	for beatAt := s.Clock(); ctx.Err() == nil; {
		if now := s.Clock(); now >= beatAt {
			beatAt = now + heartbeatInterval
			helpers.Go(func() { s.heartbeat(ctx) })
		}
		a := s.ask(ctx)
		if a.Err != nil && change != nil && !change.Active {
			// Without a reply, the end of a term in the stream still counts. An event has no headers.
			change.Start, change.PodEnds, change.GracePeriod = a.Start, last.PodEnds, last.GracePeriod
			a = *change
		}
		if report(a); a.Err == nil {
			last = a
		}
		change = s.waitForNext(ctx, changes, a)
	}
	return nil
}

// connect keeps a request open at the control address until ctx ends, because a sidecar with
// --require-command contends only during such a request. It calls tried after each attempt.
func (s *Sidecar) connect(ctx context.Context, tried func()) {
	var last string
	for ctx.Err() == nil {
		err := s.controlError(s.at(s.Control).Hold(ctx, "/v1/command?heartbeat=true", requestTimeout, tried))
		tried()
		text := ""
		if err != nil {
			text = err.Error()
		}
		if text != "" && text != last && ctx.Err() == nil {
			s.Log.Info("not connected to the sidecar: podlease exec tries again", "reason", text)
		}
		last = text
		sleep(ctx, connectRetry)
	}
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// heartbeat ignores errors: connect logs them, and an older sidecar does not know the endpoint.
func (s *Sidecar) heartbeat(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, _ = s.at(s.Control).Post(ctx, "/v1/command/alive")
}

func (s *Sidecar) at(address string) sidecarclient.Client {
	return sidecarclient.Client{URL: address, HTTP: s.client, Command: s.id}
}

// waitForNext waits until the next request is due. If an event of the stream ends the wait, it
// returns that event.
func (s *Sidecar) waitForNext(ctx context.Context, changes <-chan Reply, last Reply) *Reply {
	timer := time.NewTimer(last.Interval())
	defer timer.Stop()
	select {
	case a := <-changes:
		return &a
	case <-s.start.changed:
	case <-timer.C:
	case <-ctx.Done():
	}
	return nil
}

// ask asks for a permit after Begin, and otherwise only for the state.
func (s *Sidecar) ask(ctx context.Context) Reply {
	start, sent := s.start.get(), s.Clock()
	var l sidecarclient.Leadership
	var err error
	switch {
	case start.Number == 0:
		if l, err = s.askState(ctx); err == nil {
			s.old = !l.Permits
		}
	case s.old:
		l, err = s.askOldSidecar(ctx, start)
	default:
		l, err = s.askPermit(ctx, start)
	}
	if err == nil && l.Active && l.Term == "" {
		err = fmt.Errorf("the leadership document of the sidecar at %s names no term", s.URL)
	}
	if err != nil {
		return Reply{Sent: sent, Start: start.Number, Err: err}
	}
	a := replyOf(l.Document)
	a.Sent, a.Start, a.StopBudget = sent, start.Number, l.StopBudget // without a stop budget, the command gets no SIGTERM
	a.Forwards, a.GracePeriod, a.Forgetful = l.Forwards, l.GracePeriod, !l.Permits
	a.FinishFor, a.HeldFor = time.Duration(l.FinishForMs)*time.Millisecond, time.Duration(l.HeldForMs)*time.Millisecond
	// A drain alone is no deletion, but an older sidecar does not say which one it is.
	a.PodEnds = l.Retired || l.Draining && (l.Deleted || !l.Permits)
	return a
}

func (s *Sidecar) askState(ctx context.Context) (sidecarclient.Leadership, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	l, err := s.at(s.URL).Leadership(ctx)
	if err != nil {
		return l, fmt.Errorf("no reply from the sidecar at %s: %w", s.URL, err)
	}
	return l, nil
}

func (s *Sidecar) askPermit(ctx context.Context, start Start) (sidecarclient.Leadership, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client := s.at(s.Control)
	client.Start = start.Number
	l, err := client.Permit(ctx)
	return l, s.controlError(err)
}

func replyOf(d sidecarclient.Document) Reply {
	return Reply{
		Active: d.Active, ValidFor: time.Duration(d.ValidForMs) * time.Millisecond,
		Term: d.Term, FencingToken: d.FencingToken, RunID: d.RunID, State: election.State(d.State), Reason: d.Reason,
	}
}

// stream sends each event of the sidecar to changes until ctx ends. Without a stream, the guard
// notices changes only with its next request.
func (s *Sidecar) stream(ctx context.Context, changes chan<- Reply) {
	for ctx.Err() == nil {
		err := s.at(s.URL).Watch(ctx, func(d sidecarclient.Document) {
			select {
			case changes <- replyOf(d):
			case <-ctx.Done():
			}
		})
		if err != nil && ctx.Err() == nil {
			s.Log.V(1).Info("event stream ended: podlease exec opens it again", "reason", err.Error())
		}
		sleep(ctx, streamRetry)
	}
}

// Begin implements Leadership.
func (s *Sidecar) Begin(start Start) { s.start.swap(start) }

// Contact implements Leadership.
func (s *Sidecar) Contact() Contact {
	start := s.start.get().Number
	if h := s.currentHold(); h.start == start {
		return Contact{Hold: h.conn}
	}
	return Contact{Reporter: Reporter{Control: s.Control, Program: s.id, Start: start}}
}

// Stopping implements Leadership.
func (s *Sidecar) Stopping(ctx context.Context, term string) error {
	_, err := s.at(s.Control).Post(ctx, "/v1/command/stopping?term="+url.QueryEscape(term))
	return s.controlError(err)
}

// RecordRun implements Leadership.
func (s *Sidecar) RecordRun(ctx context.Context) error {
	_, err := s.at(s.Control).Post(ctx, "/v1/command/succeeded")
	return s.controlError(err)
}

// Ended implements Leadership.
func (s *Sidecar) Ended(ctx context.Context, outcome Outcome) error {
	client := s.at(s.Control)
	client.Start = s.start.swap(Start{}).Number
	s.swapHold(hold{}).close()
	path := "/v1/stopped"
	if outcome != Interrupted {
		path = "/v1/command/ended?failed=" + strconv.FormatBool(outcome == Failed)
	}
	_, err := client.Post(ctx, path)
	if sidecarclient.Refused(err) {
		return nil // no hand-over waits for the command
	}
	return s.controlError(err)
}

// controlError names the address and its flag, unless the sidecar has explained the error.
func (s *Sidecar) controlError(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*sidecarclient.StatusError](err); ok && e.Reason != "" && e.Code != http.StatusNotFound {
		return fmt.Errorf("the sidecar answered: %s", e.Reason)
	}
	return fmt.Errorf("the sidecar's control address %s: %w: if the address is wrong, set --sidecar-control",
		s.Control, err)
}
