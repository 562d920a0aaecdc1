package machines

import (
	"context"
	"fmt"
	"time"

	"github.com/go-logr/logr"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
)

const (
	// watchTime is long, because the end of each watch delays all marks.
	watchTime = 6 * time.Hour
	// watchPause is the time between two watches.
	watchPause = 2 * time.Second
	// leaseTimeout is short, because a slow API server also delays the kubelets.
	leaseTimeout = 2 * time.Second
)

// nodeLeases turns the Leases of kubelets into heartbeats. It uses no informer, because an informer
// hides the gaps between its watches.
type nodeLeases struct {
	heartbeats

	client coordinationclient.LeaseInterface
	log    logr.Logger
}

// NeedLeaderElection is false, so that the next leader knows of a machine that died with the last one.
func (*nodeLeases) NeedLeaderElection() bool { return false }

// Start records heartbeats until ctx ends.
func (l *nodeLeases) Start(ctx context.Context) error {
	failing := false
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		err := l.watch(ctx)
		l.allowDelay(time.Now())
		if err != nil && !failing && ctx.Err() == nil {
			l.log.Error(err, "a dead machine stays in Services until Kubernetes notices: "+
				"check the API server, and the Role podlease-heartbeats in kube-node-lease")
		}
		failing = err != nil
	}, watchPause)
	return nil
}

// watch records heartbeats until one watch of the Leases ends. Only a change of a Lease counts as a
// heartbeat, because a watch begins with all existing Leases, whose age is unknown.
func (l *nodeLeases) watch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, watchTime+time.Minute)
	defer cancel()
	w, err := l.client.Watch(ctx, metav1.ListOptions{TimeoutSeconds: new(int64(watchTime.Seconds()))})
	if err != nil {
		return fmt.Errorf("watch the Leases of machines: %w", err)
	}
	defer w.Stop()
	for event := range w.ResultChan() {
		lease, ok := event.Object.(*coordinationv1.Lease)
		if !ok {
			return fmt.Errorf("watch the Leases of machines: %w", apierrors.FromObject(event.Object))
		}
		switch {
		case event.Type == watch.Deleted:
			l.forget(lease.Name)
		case lease.ResourceVersion != l.of(lease.Name).version:
			l.recordLease(lease, event.Type == watch.Modified)
		}
	}
	return nil
}

func (l *nodeLeases) recordLease(lease *coordinationv1.Lease, renewed bool) {
	b := heartbeat{at: time.Now(), version: lease.ResourceVersion, listed: !renewed}
	if seconds := lease.Spec.LeaseDurationSeconds; seconds != nil {
		b.duration = time.Duration(*seconds) * time.Second
	}
	l.record(lease.Name, b)
}

// confirm asks the API server for the Lease of a silent machine, because the watch may lag or hang.
// Afterwards, the machine is silent only if the API server works and has no later heartbeat.
func (l *nodeLeases) confirm(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()
	lease, err := l.client.Get(ctx, node, metav1.GetOptions{})
	switch seen := l.of(node).version; {
	case apierrors.IsNotFound(err): // Kubernetes removes the Pods of a deleted node
		l.forget(node)
	case err != nil:
		l.allowDelay(time.Now())
		return fmt.Errorf("read the Lease of machine %s: %w", node, err)
	case seen != "" && seen != lease.ResourceVersion:
		l.recordLease(lease, true)
	}
	return nil
}
