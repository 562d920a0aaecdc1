package service

import (
	"context"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/lease/term"
	"github.com/podlease/podlease/pkg/election"
)

// ErrLost is the reason for the exit after a loss, with --on-loss=exit.
var ErrLost error = &exit.Error{Code: exit.Lost, Text: "lease lost, with --on-loss=exit"}

// lossDetector notices that the lease was lost, for --on-loss=exit. Normally the candidate reports
// the loss with an event. If the election loop hangs, the detector notices that the term has ended
// without an event. It uses its own goroutines, so it works even if calls of the candidate do not
// return.
type lossDetector struct {
	// grace is how long after the end of a term the candidate may take to report the loss. It reduces
	// the time for stopping the workload.
	grace time.Duration
	now   func() time.Duration
	// lost gets one message, which says why.
	lost chan string
}

func newLossDetector(stopBudget time.Duration) *lossDetector {
	return &lossDetector{
		grace: term.ReportWithin(stopBudget),
		now:   boottime.Now,
		lost:  make(chan string, 1),
	}
}

// event handles an event of the candidate.
func (d *lossDetector) event(e election.Event) {
	if e.Kind == election.LeaderLost {
		d.report(e.Message)
	}
}

// report keeps only the first message, because the process exits after it.
func (d *lossDetector) report(message string) {
	select {
	case d.lost <- message:
	default:
	}
}

// observation is the candidate's state at one time.
type observation struct {
	active bool
	at     time.Duration // immediately before the candidate reported it
	until  time.Duration // the end of the term without a renewal
}

// watch observes the candidate until ctx ends.
func (d *lossDetector) watch(ctx context.Context, leadership func() election.Leadership) {
	observations := make(chan observation)
	go d.observe(ctx, leadership, observations)
	ticker := time.NewTicker(d.grace / 2)
	defer ticker.Stop()
	var last observation
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-observations:
			last = next(last, now)
		case <-ticker.C:
			if last.active && d.now() > last.until+d.grace {
				d.report("the term has ended and the election loop has not reported it: the loop hangs")
				return
			}
		}
	}
}

// next returns the observation that matters after another one. If the candidate stops being active
// before the end of its term, it has released the lease, or reports the loss itself. If time alone
// has ended the term, the detector still waits for the event, so it keeps the last active
// observation.
func next(last, now observation) observation {
	endedByTime := last.active && !now.active && now.at >= last.until
	if endedByTime {
		return last
	}
	return now
}

// observe sends observations until ctx ends. If the candidate hangs, only observe hangs with it.
func (d *lossDetector) observe(
	ctx context.Context, leadership func() election.Leadership, observations chan<- observation,
) {
	ticker := time.NewTicker(d.grace / 2)
	defer ticker.Stop()
	for {
		at := d.now()
		l := leadership()
		left := max(l.ValidFor, l.RestartIn) // an app that only a restart stops also acts after a planned end
		select {
		case observations <- observation{active: left > 0, at: at, until: d.now() + left}:
		case <-ctx.Done():
			return
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}
