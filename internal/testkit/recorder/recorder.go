// Package recorder watches candidates from outside. It asks each candidate many times a second
// whether it is active, and finds out from the answers alone whether two were active at once.
package recorder

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/pkg/election"
)

// answerTimeout limits the wait for one answer. After it, the recorder opens a new connection:
// a frozen candidate does not answer.
const answerTimeout = 200 * time.Millisecond

// Recorder asks candidates and stores their answers.
type Recorder struct {
	interval time.Duration
	ctx      context.Context // ends with the recorder
	stop     context.CancelFunc
	watchers sync.WaitGroup

	mu         sync.Mutex
	candidates map[string]*candidate
	changed    chan struct{} // closed and replaced when a run begins or ends
}

// candidate is the history of one candidate. Recorder.mu guards it.
type candidate struct {
	name      string
	stop      context.CancelFunc // ends the requests
	unwatched bool               // ignore an answer that still arrives
	runs      []Run
	open      bool          // the last run continues
	last      Sample        // the last answer, active or not; zero after a missing one
	answers   int           // number of answers, active or not
	longest   time.Duration // longest time between two requests
	watched   time.Duration // sum of the times between two requests
}

// Start returns a recorder. Until Stop, it asks each watched candidate once per interval.
func Start(interval time.Duration) *Recorder {
	ctx, stop := context.WithCancel(context.Background())
	return &Recorder{
		interval: interval, ctx: ctx, stop: stop,
		candidates: map[string]*candidate{}, changed: make(chan struct{}),
	}
}

// Dial opens a connection to a candidate.
type Dial func(ctx context.Context) (net.Conn, error)

// Watch starts to ask the candidate at addr, a host:port. After Unwatch, you can use the name for
// another candidate: the recorder adds its answers to the earlier ones.
func (r *Recorder) Watch(name, addr string) {
	r.WatchThrough(name, func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	})
}

// WatchThrough is like Watch, but connects with dial.
func (r *Recorder) WatchThrough(name string, dial Dial) {
	ctx, stop := context.WithCancel(r.ctx)
	c := &candidate{name: name, stop: stop}
	r.mu.Lock()
	defer r.mu.Unlock()
	if before := r.candidates[name]; before != nil {
		c.runs, c.answers, c.longest, c.watched = before.runs, before.answers, before.longest, before.watched
	}
	r.candidates[name] = c
	r.watchers.Go(func() { r.watch(ctx, c, dial) })
}

// Unwatch stops asking a candidate. The recorder keeps its answers.
func (r *Recorder) Unwatch(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.candidates[name]
	c.stop()
	c.unwatched = true
	r.end(c)
}

// Stop stops asking all candidates.
func (r *Recorder) Stop() {
	r.stop()
	r.watchers.Wait()
}

// Runs returns all runs so far, in the order in which they began.
func (r *Recorder) Runs() []Run {
	r.mu.Lock()
	defer r.mu.Unlock()
	var runs []Run
	for _, c := range r.candidates {
		runs = append(runs, c.runs...)
	}
	slices.SortFunc(runs, func(a, b Run) int { return int(a.First.Sent - b.First.Sent) })
	return runs
}

// Active returns the runs whose candidate said "active" in its last answer.
func (r *Recorder) Active() []Run {
	r.mu.Lock()
	defer r.mu.Unlock()
	var runs []Run
	for _, c := range r.candidates {
		if c.open {
			runs = append(runs, c.runs[len(c.runs)-1])
		}
	}
	return runs
}

// Wait waits for an active run that satisfies want, and returns it.
func (r *Recorder) Wait(ctx context.Context, want func(Run) bool) (Run, error) {
	for {
		r.mu.Lock()
		changed := r.changed
		r.mu.Unlock()
		for _, run := range r.Active() {
			if want(run) {
				return run, nil
			}
		}
		select {
		case <-ctx.Done():
			return Run{}, fmt.Errorf("wait for an active candidate: %w; active: %v", ctx.Err(), r.Active())
		case <-changed:
		}
	}
}

// WaitNone waits until no candidate is active.
func (r *Recorder) WaitNone(ctx context.Context) error {
	for {
		r.mu.Lock()
		changed := r.changed
		r.mu.Unlock()
		if len(r.Active()) == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until no candidate is active: %w; active: %v", ctx.Err(), r.Active())
		case <-changed:
		}
	}
}

// Effort describes how often the candidates answered.
func (r *Recorder) Effort() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var answers int
	var longest, sum time.Duration
	for _, c := range r.candidates {
		answers, longest, sum = answers+c.answers, max(longest, c.longest), sum+c.watched
	}
	return fmt.Sprintf("%d answers of %d candidates, every %v on average, at most %v apart",
		answers, len(r.candidates), (sum / time.Duration(max(answers, 1))).Round(time.Microsecond), longest)
}

// watch asks one candidate until ctx ends. It opens a new connection when the old one fails.
func (r *Recorder) watch(ctx context.Context, c *candidate, dial Dial) {
	for ctx.Err() == nil {
		if conn, err := dialWithTimeout(ctx, dial); err == nil {
			r.askRepeatedly(ctx, c, NewConn(conn))
			_ = conn.Close()
		}
		r.noteMissing(c)
		sleep(ctx, r.interval)
	}
}

func dialWithTimeout(ctx context.Context, dial Dial) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	return dial(ctx)
}

// askRepeatedly asks over one connection until that fails or ctx ends.
func (r *Recorder) askRepeatedly(ctx context.Context, c *candidate, conn *Conn) {
	for next := boottime.Now(); ctx.Err() == nil; {
		_ = conn.SetDeadline(time.Now().Add(answerTimeout))
		sample, said, err := ask(conn)
		if err != nil {
			return
		}
		r.note(c, sample, said)
		next = max(next+r.interval, sample.Received)
		sleep(ctx, next-boottime.Now())
	}
}

// statement is what a candidate says in one answer.
type statement struct {
	token                uint64 // 0 with fencing off
	active, shuttingDown bool
}

// ask sends one request and reads the answer.
func ask(conn *Conn) (s Sample, said statement, err error) {
	s.Sent = boottime.Now()
	if err := conn.Send(http.MethodGet, "/leader"); err != nil {
		return s, said, err
	}
	answer, err := conn.Receive()
	if err != nil {
		return s, said, err
	}
	s.Received = answer.Received
	said.token, _ = strconv.ParseUint(answer.Header.Get("Podlease-Fencing-Token"), 10, 64)
	said.active = answer.Status == http.StatusOK
	var body struct {
		State election.State `json:"state"`
	}
	said.shuttingDown = !said.active && json.Unmarshal(answer.Body, &body) == nil &&
		body.State == election.StateShuttingDown
	return s, said, nil
}

// note adds an answer to the history of a candidate.
func (r *Recorder) note(c *candidate, s Sample, said statement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.unwatched {
		return
	}

	if c.last != (Sample{}) {
		c.longest, c.watched = max(c.longest, s.Sent-c.last.Sent), c.watched+s.Sent-c.last.Sent
	}
	c.answers, c.last = c.answers+1, s

	if !said.active {
		if len(c.runs) > 0 {
			run := &c.runs[len(c.runs)-1]
			run.FirstInactive = cmp.Or(run.FirstInactive, s)
			if said.shuttingDown {
				run.ShuttingDown = cmp.Or(run.ShuttingDown, s)
			}
		}
		r.end(c)
		return
	}

	if !c.open || c.runs[len(c.runs)-1].Token != said.token {
		r.end(c)
		c.runs, c.open = append(c.runs, Run{Candidate: c.name, Token: said.token, First: s}), true
		r.notifyWaiters()
	}
	run := &c.runs[len(c.runs)-1]
	run.Last, run.Answers = s, run.Answers+1
}

// noteMissing records that a candidate did not answer.
func (r *Recorder) noteMissing(c *candidate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c.last = Sample{}
	r.end(c)
}

// end ends the current run of a candidate, if there is one.
func (r *Recorder) end(c *candidate) {
	if c.open {
		c.open = false
		r.notifyWaiters()
	}
}

// notifyWaiters wakes Wait and WaitNone.
func (r *Recorder) notifyWaiters() {
	close(r.changed)
	r.changed = make(chan struct{})
}

func sleep(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}
