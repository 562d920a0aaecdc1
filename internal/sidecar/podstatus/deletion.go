package podstatus

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"
)

const (
	// jobFinalizer stays on the Pod of a Job until the Job has counted it as failed or succeeded.
	jobFinalizer = "batch.kubernetes.io/job-tracking"
	// deletionLimit bounds the time for all requests about a deletion: the API server may be down,
	// and a Job with a podFailurePolicy counts no running Pod.
	deletionLimit = 10 * time.Second
	// countInterval is the wait between two such requests. The Job controller needs about a second.
	countInterval = 500 * time.Millisecond
	// forbiddenTries is how often the sidecar sends a request that is forbidden. A new API server
	// forbids all requests until it has loaded its access rules. But a right that is really missing
	// must not delay the end of each Pod for long.
	forbiddenTries = 4
)

// deletion is the part of a Pod's metadata that describes its deletion.
type deletion struct {
	At           *time.Time `json:"deletionTimestamp"`
	GraceSeconds int32      `json:"deletionGracePeriodSeconds"`
	Finalizers   []string   `json:"finalizers"`
}

// readDeletion asks the API server until it answers, or ctx ends. Evictions come when API servers are
// busy, so it repeats a failed request as the publisher does. A Pod that is gone has no deletion. The
// sidecar may not read Pods, so it sends a patch that changes nothing.
func (p *Publisher) readDeletion(ctx context.Context) (deletion, error) {
	for retries := (pace{}); ; {
		var answer podMetadata
		err := p.cfg.API.Do(ctx, p.request(map[string]any{}), &answer)
		if err == nil || isGone(err) {
			return answer.Metadata.deletion, nil
		}
		p.mu.Lock()
		listing := p.listing
		p.mu.Unlock()
		retries.failed(state{}, err, listing.longestWait(err))
		if retries.code == http.StatusForbidden && retries.failures >= forbiddenTries && !listing.explains(err) {
			return deletion{}, err
		}
		select {
		case <-ctx.Done():
			return deletion{}, err
		case <-time.After(time.Until(retries.notBefore)):
		}
	}
}

// Deletion reports whether the Pod is being deleted, and with which grace period. That period can
// differ from the Pod's own, as with kubectl delete --grace-period.
func (p *Publisher) Deletion(ctx context.Context) (deleted bool, grace time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, deletionLimit)
	defer cancel()
	d, err := p.readDeletion(ctx)
	if err != nil {
		return false, 0, fmt.Errorf("read the grace period of Pod %s: %w", p.cfg.Pod.Name, err)
	}
	return d.At != nil, time.Duration(d.GraceSeconds) * time.Second, nil
}

// AwaitCount waits while the Pod is deleted, and its Job has not counted it. A Job counts a deleted
// Pod as failed, and replaces it, only if it sees that Pod before its successful end.
func (p *Publisher) AwaitCount(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, deletionLimit)
	defer cancel()
	for {
		d, err := p.readDeletion(ctx)
		if err != nil {
			return fmt.Errorf("wait until the Job has counted Pod %s: %w", p.cfg.Pod.Name, err)
		}
		if d.At == nil || !slices.Contains(d.Finalizers, jobFinalizer) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the Job has not counted the deleted Pod %s within %v", p.cfg.Pod.Name, deletionLimit)
		case <-time.After(countInterval):
		}
	}
}
