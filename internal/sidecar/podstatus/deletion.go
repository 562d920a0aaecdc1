package podstatus

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// jobFinalizer stays on the Pod of a Job until the Job has counted it as failed or succeeded.
	jobFinalizer = "batch.kubernetes.io/job-tracking"
	// countLimit bounds AwaitCount, because a Job with a podFailurePolicy counts no running Pod.
	countLimit = 10 * time.Second
	// countInterval is the wait between two questions. The Job controller needs about a second.
	countInterval = 500 * time.Millisecond
)

// deletion is the part of a Pod's metadata that describes its deletion.
type deletion struct {
	At           *time.Time `json:"deletionTimestamp"`
	GraceSeconds int32      `json:"deletionGracePeriodSeconds"`
	Finalizers   []string   `json:"finalizers"`
}

// deletion asks the API server. The sidecar may not read Pods, so it sends a patch that changes
// nothing.
func (p *Publisher) deletion(ctx context.Context) (deletion, error) {
	ctx, cancel := context.WithTimeout(ctx, slowPatchTimeout)
	defer cancel()
	var answer podMetadata
	err := p.cfg.API.Do(ctx, p.request(slowPatchTimeout, map[string]any{}, nil), &answer)
	return answer.Metadata.deletion, err
}

// DeletionGrace returns the grace period with which the Pod was deleted, or 0 if it has none. That
// period can differ from the Pod's own, as with kubectl delete --grace-period.
func (p *Publisher) DeletionGrace(ctx context.Context) (time.Duration, error) {
	d, err := p.deletion(ctx)
	if err != nil {
		return 0, fmt.Errorf("read the grace period of Pod %s: %w", p.cfg.Pod.Name, err)
	}
	return time.Duration(d.GraceSeconds) * time.Second, nil
}

// AwaitCount waits while the Pod is deleted, and its Job has not counted it. A Job counts a deleted
// Pod as failed, and replaces it, only if it sees that Pod before its successful end.
func (p *Publisher) AwaitCount(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, countLimit)
	defer cancel()
	for {
		switch d, err := p.deletion(ctx); {
		case isGone(err):
			return nil
		case err != nil:
			return fmt.Errorf("wait until the Job has counted Pod %s: %w", p.cfg.Pod.Name, err)
		case d.At == nil, !slices.Contains(d.Finalizers, jobFinalizer):
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the Job has not counted the deleted Pod %s within %v", p.cfg.Pod.Name, countLimit)
		case <-time.After(countInterval):
		}
	}
}
