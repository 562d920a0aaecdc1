//go:build unix

package guard

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/sidecar/statusapi"
	"github.com/podlease/podlease/pkg/election"
)

const (
	// requestTimeout bounds one request to the sidecar, which is on loopback.
	requestTimeout = 500 * time.Millisecond
	// streamRetry is the wait before the guard opens the event stream again.
	streamRetry = time.Second
	// streamSilence is how long an event stream may be silent. The sidecar sends a comment every 5 s.
	streamSilence = 15 * time.Second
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

	id     string // see statusapi.CommandHeader
	client *http.Client
}

// NewSidecar returns the leadership of the sidecar at these addresses.
func NewSidecar(address, control string, clock func() time.Duration, log logr.Logger) *Sidecar {
	return &Sidecar{
		URL: address, Control: control, Clock: clock, Log: log, id: rand.Text(),
		client: &http.Client{Transport: &http.Transport{}}, // this transport uses no proxy
	}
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
	for ctx.Err() == nil {
		a := s.ask(ctx)
		if a.Err != nil && change != nil && !change.Active {
			a = *change // without a reply, the end of a term in the stream still counts
		}
		report(a)
		change = s.waitForNext(ctx, changes, a)
	}
	return nil
}

// connect keeps a request open at the control address until ctx ends, because a sidecar with
// --require-command contends only during such a request. It calls tried after each attempt.
func (s *Sidecar) connect(ctx context.Context, tried func()) {
	var last string
	for ctx.Err() == nil {
		err := s.keepConnected(ctx, tried)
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

// keepConnected returns when the sidecar closes the connection.
func (s *Sidecar) keepConnected(ctx context.Context, connected func()) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	slow := time.AfterFunc(requestTimeout, cancel)
	defer slow.Stop()
	resp, err := s.post(ctx, "/v1/command")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return s.refusal("/v1/command", resp)
	}
	if slow.Stop() {
		connected()
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, statusapi.MaxReply)) // ends with the connection
	return nil
}

// waitForNext waits until the next request is due. If an event of the stream ends the wait, it
// returns that event.
func (s *Sidecar) waitForNext(ctx context.Context, changes <-chan Reply, last Reply) *Reply {
	timer := time.NewTimer(last.interval())
	defer timer.Stop()
	select {
	case a := <-changes:
		return &a
	case <-timer.C:
	case <-ctx.Done():
	}
	return nil
}

func (s *Sidecar) ask(ctx context.Context) Reply {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	sent := s.Clock()
	resp, err := s.get(ctx, "/v1/leadership")
	if err != nil {
		return Reply{Sent: sent, Err: err}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, statusapi.MaxReply))
	if err != nil {
		return Reply{Sent: sent, Err: fmt.Errorf("reply of the sidecar at %s: %w", s.URL, err)}
	}
	a, err := parseReply(body)
	if err != nil {
		return Reply{Sent: sent, Err: fmt.Errorf("reply of the sidecar at %s: %w", s.URL, err)}
	}
	a.Sent = sent
	// Without the header the stop budget is 0, so the guard kills the command without a SIGTERM.
	a.StopBudget, _ = time.ParseDuration(resp.Header.Get(statusapi.StopBudgetHeader))
	return a
}

func (s *Sidecar) send(ctx context.Context, method, address string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, address, http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set(statusapi.CommandHeader, s.id)
	resp, err := s.client.Do(req)
	return resp, statusapi.WithoutURL(err)
}

func (s *Sidecar) get(ctx context.Context, path string) (*http.Response, error) {
	resp, err := s.send(ctx, http.MethodGet, s.URL+path)
	if err != nil {
		return nil, fmt.Errorf("no reply from the sidecar at %s: %w", s.URL, err)
	}
	if resp.StatusCode != http.StatusOK {
		_ = resp.Body.Close()
		return nil, fmt.Errorf("the sidecar at %s answered %s", s.URL, resp.Status)
	}
	return resp, nil
}

func parseReply(body []byte) (Reply, error) {
	var d statusapi.Document
	if err := json.Unmarshal(body, &d); err != nil {
		return Reply{}, err
	}
	if d.Lock == "" || (d.Active && d.Term == "") {
		return Reply{}, fmt.Errorf("%.80q is not a leadership document", body)
	}
	return Reply{
		Active: d.Active, ValidFor: time.Duration(d.ValidForMs) * time.Millisecond,
		Term: d.Term, FencingToken: d.FencingToken, RunID: d.RunID, State: election.State(d.State), Reason: d.Reason,
	}, nil
}

// stream sends each event of the sidecar to changes until ctx ends. Without a stream, the guard
// notices changes only with its next request.
func (s *Sidecar) stream(ctx context.Context, changes chan<- Reply) {
	for ctx.Err() == nil {
		err := s.readStream(ctx, changes)
		if err != nil && ctx.Err() == nil {
			s.Log.V(1).Info("event stream ended: podlease exec opens it again", "reason", err.Error())
		}
		sleep(ctx, streamRetry)
	}
}

func (s *Sidecar) readStream(ctx context.Context, changes chan<- Reply) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(streamSilence, cancel)
	defer silence.Stop()
	resp, err := s.get(ctx, "/v1/leadership?watch=true")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, statusapi.MaxReply)
	for lines.Scan() {
		silence.Reset(streamSilence)
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok {
			continue
		}
		a, err := parseReply([]byte(data))
		if err != nil {
			return err
		}
		select {
		case changes <- a:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return lines.Err()
}

// RecordRun implements Leadership.
func (s *Sidecar) RecordRun(ctx context.Context) error {
	const path = "/v1/command/succeeded"
	resp, err := s.post(ctx, path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusAccepted {
		return nil
	}
	var problem struct{ Error string }
	_ = json.NewDecoder(io.LimitReader(resp.Body, statusapi.MaxReply)).Decode(&problem)
	if problem.Error == "" {
		return s.refusal(path, resp)
	}
	return fmt.Errorf("the sidecar answered: %s", problem.Error)
}

// Ended implements Leadership.
func (s *Sidecar) Ended(ctx context.Context, outcome Outcome) error {
	path := "/v1/stopped"
	if outcome != Interrupted {
		path = "/v1/command/ended?failed=" + strconv.FormatBool(outcome == Failed)
	}
	resp, err := s.post(ctx, path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	// The sidecar replies with 409 if no hand-over waits for the command. That is no error.
	if resp.StatusCode != http.StatusAccepted && resp.StatusCode != http.StatusConflict {
		return s.refusal(path, resp)
	}
	return nil
}

func (s *Sidecar) post(ctx context.Context, path string) (*http.Response, error) {
	resp, err := s.send(ctx, http.MethodPost, s.Control+path)
	if err != nil {
		return nil, fmt.Errorf("no reply from the sidecar's control address %s: %w: %s", s.Control, err, controlAdvice)
	}
	return resp, nil
}

const controlAdvice = "if the address is wrong, set --sidecar-control"

func (s *Sidecar) refusal(path string, resp *http.Response) error {
	return fmt.Errorf(
		"the sidecar's control address %s answered %s to %s: %s", s.Control, resp.Status, path, controlAdvice,
	)
}
