package release

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/podlease/podlease/internal/cli/cluster"
)

const (
	// lookInterval is the pause between two looks. A watch would need a right that status does not.
	lookInterval = 400 * time.Millisecond
	// guessLasts is how long a verdict must last if the user may not list ReplicaSets, so that only the Pods
	// tell which revision is the newest.
	guessLasts = time.Second
	// restartTime is how long the API server may be down when the wait begins. A longer wait would hide a
	// wrong kubeconfig.
	restartTime = time.Minute
)

// Wait waits for the release of a workload, or for those of all workloads of a lock.
type Wait struct {
	Scope cluster.Scope
	Name  string
	// Timeout is nil to allow for both trials, and for Kubernetes' own time for a rollout. Otherwise
	// a fault that may still pass fails the release only at the timeout.
	Timeout *time.Duration
	// Print gets each new state once.
	Print func(line string)

	began   time.Time
	printed sets.Set[string]
}

// Run returns the verdict. Of several releases, it returns the first that does not work.
func (w *Wait) Run(ctx context.Context, c *cluster.Cluster) (State, error) {
	w.began, w.printed = time.Now(), sets.New[string]()
	followers, err := w.find(ctx, c)
	for isOutage(err) && ctx.Err() == nil && time.Since(w.began) < min(restartTime, w.limit(nil)) {
		w.print("waiting for %s: %s", w.Name, noAnswer(err))
		sleep(ctx, lookInterval)
		followers, err = w.find(ctx, c)
	}
	if err != nil {
		return State{}, err
	}

	var last Verdict
	var since time.Time // of the last verdict
	for {
		looked := time.Now()
		overdue := looked.Sub(w.began) >= w.limit(followers)
		state, f := lookAtAll(ctx, followers, overdue)
		if ctx.Err() != nil {
			return State{}, fmt.Errorf("the wait for %s was interrupted: %w", w.Name, ctx.Err())
		}
		if state.Verdict != last {
			last, since = state.Verdict, looked
		}

		switch {
		case state.Verdict != "" && looked.Sub(since) >= f.mustLast(state.Verdict):
			return state, nil
		case state.Verdict != "":
		case overdue:
			state.Verdict = TimedOut
			state.Reason = fmt.Sprintf("no verdict within %v: %s", w.limit(followers), state.Reason)
			return state, nil
		default:
			w.print("waiting for %s: %s", state.Workload, state.Reason)
		}
		sleep(ctx, lookInterval)
	}
}

func (w *Wait) find(ctx context.Context, c *cluster.Cluster) (followers []*follower, err error) {
	rollouts, err := c.FindRollouts(ctx, w.Scope, w.Name)
	for _, r := range rollouts {
		f := &follower{Rollout: r, cluster: c, judge: Judge{TimeoutGiven: w.Timeout != nil}}
		if err := f.begin(ctx); err != nil {
			return nil, err
		}
		followers = append(followers, f)
	}
	return followers, err
}

// isOutage reports whether an API server that restarts would cause the error.
func isOutage(err error) bool {
	_, noConnection := errors.AsType[*net.OpError](err)
	return noConnection || utilnet.IsProbableEOF(err) || apierrors.IsServiceUnavailable(err) ||
		apierrors.IsTooManyRequests(err) || apierrors.IsInternalError(err)
}

func noAnswer(err error) string { return "the API server gives no answer: " + err.Error() }

// lookAtAll returns the state that decides, and its follower: a verdict other than Works, or else a wait, or
// else an untried release.
func lookAtAll(ctx context.Context, followers []*follower, overdue bool) (decisive State, of *follower) {
	for _, f := range followers {
		state := f.look(ctx, overdue)
		if state.Verdict != "" && state.Verdict != Works {
			return state, f
		}
		if of == nil || (decisive.Verdict == Works && (state.Verdict != Works || !decisive.Untried)) {
			decisive, of = state, f
		}
	}
	return decisive, of
}

// mustLast returns for how long each look must have a verdict before it counts. One look is no snapshot, so
// only success counts at once.
func (f *follower) mustLast(v Verdict) time.Duration {
	switch {
	case f.guessed:
		return guessLasts
	case v == Works:
		return 0
	}
	return lookInterval
}

func (w *Wait) limit(followers []*follower) time.Duration {
	if w.Timeout != nil {
		return *w.Timeout
	}
	var trials time.Duration
	for _, f := range followers {
		trials = max(trials, f.trials)
	}
	return cluster.ProgressDeadline + trials
}

func (w *Wait) print(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !w.printed.Has(line) {
		w.printed.Insert(line)
		w.Print(line)
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
