// Package handover moves the active role of a lock to a standby, or says why that is not possible.
// It also waits for the effect of a pause or a resume. It only sets annotations: the sidecars hold
// the election as always.
package handover

import (
	"context"
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// cleanupTimeout bounds the removal of the preference, which also happens after Ctrl-C.
const cleanupTimeout = 5 * time.Second

// Cluster reaches the Pods. *cluster.Cluster implements it.
type Cluster interface {
	AskAgain(ctx context.Context, candidates []cluster.Candidate, earlier []cluster.Member) []cluster.Member
	Annotate(ctx context.Context, candidate cluster.Candidate, key, value string) error
}

// Request describes one hand-over.
type Request struct {
	Cluster Cluster
	// Find lists the present Pods of the lock. For Run, it returns an error if there is none.
	Find func(ctx context.Context) ([]cluster.Candidate, error)
	// To is the name of the preferred Pod, or empty.
	To string
	// Force steps down even if no standby can take over.
	Force bool
	// Timeout bounds the wait for a resting standby, and the wait for the new holder after the old
	// app has finished. With 0, Run returns when it has asked the holder.
	Timeout time.Duration
	// Printf prints one line for the user.
	Printf func(format string, args ...any)

	// first has the first answers. poll does not wait again for a sidecar that was silent then, and uses
	// its Pod's labels. It is nil in a pause, which only a sidecar can confirm.
	first pods
}

// Run hands over among the candidates of one lock. It returns an error if the role has not moved.
// With a single Pod, the user can only want a new term, so that is no error.
func (r Request) Run(ctx context.Context) error {
	candidates, err := r.Find(ctx)
	if err != nil {
		return err
	}
	r.first = r.Cluster.AskAgain(ctx, candidates, nil)
	all, err := r.poll(ctx, r.first, wait{timeout: r.Timeout, done: func(all pods) bool {
		wanted := r.successors(all)
		// A successor that has just stepped down will soon contend again, so do not refuse yet.
		return r.Force || len(wanted.filter(canTakeOver)) > 0 || len(wanted.filter(restsAfterStepDown)) == 0
	}})
	if err != nil {
		return err
	}

	holders := all.filter(pod.IsActive)
	if len(holders) == 1 && len(holders.named(r.To)) == 1 {
		r.Printf("pod %v is already active", holders)
		return nil
	}
	if err := r.refusal(candidates[0].Lock, all); err != nil {
		return err
	}

	if standbys := all.filter(pod.IsStandby); r.To != "" {
		defer r.endPreference(ctx, standbys)
		if err := r.prefer(ctx, standbys); err != nil {
			return err
		}
	}

	for _, p := range holders {
		if err := r.Cluster.Annotate(ctx, p.Candidate, annotations.StepDown, newValue()); err != nil {
			return err
		}
		r.Printf("asked pod %s to step down, standbys: %d", p.ID(), len(all.filter(canTakeOver)))
		r.WarnOfJob(p.Candidate)
	}

	if r.Timeout == 0 {
		return nil
	}
	return r.await(ctx, all)
}

// newValue returns a unique value for an annotation. The sidecar acts once on each new value.
func newValue() string { return time.Now().UTC().Format(time.RFC3339Nano) }

// successors returns the Pods of which the user wants one to become active.
func (r Request) successors(all pods) pods {
	if r.To != "" {
		return all.named(r.To)
	}
	return all.filter(pod.IsStandby)
}

// refusal returns an error if a step-down could not move the role, and would only interrupt the
// holder.
func (r Request) refusal(lock string, all pods) error {
	holders := all.filter(pod.IsActive)
	wanted := r.successors(all)
	onlyPod := r.To == "" && all.hasNoStandby()
	standbyMayBeElsewhere := r.To == "" && len(holders) > 0 && holders[0].MayShareLock()
	switch {
	case r.To != "" && len(wanted) != 1:
		return &settings.Error{Flag: "to", Text: fmt.Sprintf("--to %q is not allowed: want one of %v", r.To, all)}
	case len(holders) == 0 && len(all.filter(pod.IsSilent)) > 0:
		return fmt.Errorf("the holder of lock %q is unknown, because not all sidecars reply: run podlease status", lock)
	case len(holders) == 0:
		return fmt.Errorf("no Pod is active for lock %q, standbys: %d", lock, len(all.filter(canTakeOver)))
	case r.Force, len(wanted.filter(canTakeOver)) > 0, onlyPod, standbyMayBeElsewhere:
		return nil
	case r.To != "":
		return fmt.Errorf("pod %v stays active, because the Pod of --to cannot take over (%s): "+
			"repair it, or choose another Pod", holders, wanted.reasons())
	}
	return fmt.Errorf("pod %v stays active, because no standby can take over (%s): "+
		"add or repair a standby, or step down anyway with --force", holders, wanted.reasons())
}

// prefer lets the preferred Pod contend first, and the other standbys last.
func (r Request) prefer(ctx context.Context, standbys pods) error {
	for _, p := range standbys {
		turn := annotations.TurnLast
		if len(pods{p}.named(r.To)) > 0 {
			turn = annotations.TurnFirst
		}
		if err := r.Cluster.Annotate(ctx, p.Candidate, annotations.Turn, turn+" "+newValue()); err != nil {
			return err
		}
	}
	return sleep(ctx, podview.DeliveryTime)
}

// endPreference ignores errors, because the sidecars end the preference by themselves.
func (r Request) endPreference(ctx context.Context, standbys pods) {
	if r.Timeout == 0 {
		return // the election has not taken place yet
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	for _, p := range standbys {
		_ = r.Cluster.Annotate(ctx, p.Candidate, annotations.Turn, "")
	}
}

// await waits for the next holder, and reports it.
func (r Request) await(ctx context.Context, before pods) error {
	const cannotMove = "the role cannot move, because the lock has no other Pod"
	const newTerm = cannotMove + ": pod %v begins a new term after a pause"
	former := before.filter(pod.IsActive)
	isAlone := before.hasNoStandby() && !former[0].MayShareLock()
	switch {
	case isAlone && podview.ExitsOnLoss(former[0].Pod):
		r.Printf(cannotMove)
		return nil
	case isAlone:
		r.Printf(newTerm, former)
		return nil
	}

	all, err := r.poll(ctx, before, wait{
		timeout: r.Timeout + gracePeriodIfNoAnswer(former[0]),
		done: func(all pods) bool {
			result, _ := all.outcomeAfter(former)
			cannotLearnMore := result == holderUnknown && r.To == ""
			return result == moved || result == returned || cannotLearnMore
		},
		lacksOrder: pod.IsActive,
	})
	if err != nil {
		return fmt.Errorf("wait for the next holder: %w", err)
	}

	switch result, holder := all.outcomeAfter(former); {
	case result == notBegun:
		return fmt.Errorf("pod %v is still active after %v: its sidecar steps down when the kubelet shows it the "+
			"annotation: check the Pod's machine, and that the sidecar has --podinfo-dir", former, r.Timeout)
	case result == vacant:
		return fmt.Errorf("no Pod is active after %v (%s): run podlease status", r.Timeout, all.reasons())
	case result == returned && before.hasNoStandby():
		r.Printf(newTerm, former)
	case result == returned:
		return fmt.Errorf("the role has returned to pod %v (%s): "+
			"run podlease history, and check the standbys' logs and priorities", former, all.filter(pod.IsStandby).reasons())
	case result == holderUnknown:
		r.Printf("pod %v has stepped down, and the next holder may run in another cluster or namespace: "+
			"to see it, you need to reach the sidecars through pods/proxy", former)
	case len(all.named(holder)) == 0:
		r.Printf("%s holds the lease, outside the Pods that this command sees", holder)
	case r.To != "" && len(all.named(holder).named(r.To)) == 0:
		r.Printf("pod %s is active, not the preferred pod %s", holder, r.To)
	default:
		r.Printf("pod %s is active", holder)
	}
	return nil
}
