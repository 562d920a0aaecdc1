package handover

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/cli/progress"
	"github.com/podlease/podlease/internal/pod/annotations"
)

const (
	pollInterval = 500 * time.Millisecond
	// nudgeInterval is how often the tool changes a Pod that lacks its order. A kubelet sometimes loses
	// an update of the annotations, and then needs up to 90 s unless the Pod changes again.
	nudgeInterval = 3 * time.Second
)

// wait says what poll waits for.
type wait struct {
	// timeout does not run while an app finishes its work.
	timeout time.Duration
	done    func(pods) bool
	// mayFinish reports whether an app may be finishing, although its sidecar does not say so. It may be nil.
	mayFinish func(pod) bool
	// lacksOrder reports whether a sidecar may not have seen its annotation yet. It may be nil.
	lacksOrder func(pod) bool
}

// poll reads the Pods again until the wait is done or its timeout has passed, and returns the last ones.
// If all is nil, it makes the first read too. It repeats each read that fails.
func (r Request) poll(ctx context.Context, all pods, w wait) (pods, error) {
	var failure error // the error of the latest call of Find
	if all == nil {
		all, failure = r.read(ctx)
	}

	announced := false
	nudged := time.Now()
	for end := time.Now().Add(w.timeout); (failure != nil || !w.done(all)) && time.Now().Before(end); {
		finishing := all.filter(isFinishingWork)
		if len(finishing) > 0 && !announced {
			left := time.Duration(finishing[0].Answer.FinishForMs) * time.Millisecond
			r.Printf("the app of pod %v is finishing its work, for at most %v", finishing, left.Round(time.Second))
			announced = true
		}
		busy := len(finishing) > 0 || (w.mayFinish != nil && slices.ContainsFunc(all, w.mayFinish))

		if w.lacksOrder != nil && time.Since(nudged) >= nudgeInterval {
			r.nudge(ctx, all.filter(w.lacksOrder))
			nudged = time.Now()
		}

		if err := sleep(ctx, pollInterval); err != nil {
			return nil, errors.Join(err, failure)
		}

		var present pods
		if present, failure = r.read(ctx); failure != nil {
			continue // the old answers must not extend the timeout forever
		}
		all = present
		if busy {
			end = time.Now().Add(w.timeout)
		}
	}
	return all, failure
}

// nudge ignores errors, because the order arrives without it too.
func (r Request) nudge(ctx context.Context, late pods) {
	for _, p := range late {
		_ = r.Cluster.Annotate(ctx, p.Candidate, annotations.Nudge, newValue())
	}
}

// read finds the present Pods, and asks their sidecars.
func (r Request) read(ctx context.Context) (pods, error) {
	candidates, err := r.Find(ctx)
	if err != nil {
		return nil, err
	}
	return r.Cluster.AskAgain(ctx, candidates, r.first), nil
}

func sleep(ctx context.Context, d time.Duration) error {
	progress.Step(ctx, "waiting for the Pods")
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
