package roles

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/podlease/podlease/internal/controller/podcache"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/pod/podview"
)

// StaleRoles sets the role label of a Pod to standby if another Pod is active in a later term.
// The Pod's sidecar normally does this, but it may have crashed, or it cannot reach the API server.
type StaleRoles struct {
	Client    client.Client
	RoleLabel string
	Log       logr.Logger

	cleared prometheus.Counter
	// doubted has the last term of each election whose label the controller has cleared. Only one
	// goroutine reconciles.
	doubted map[election]term
}

// SetupWithManager registers the controller and its metric.
func (s *StaleRoles) SetupWithManager(mgr ctrl.Manager, registry prometheus.Registerer) error {
	s.cleared = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "podlease_stale_roles_cleared_total",
		Help: "Role labels that the controller set to standby, because the Pod's term was over.",
	})
	registry.MustRegister(s.cleared)
	s.doubted = map[election]term{}
	return builder.TypedControllerManagedBy[election](mgr).Named("stale-roles").
		Watches(&corev1.Pod{}, handler.TypedEnqueueRequestsFromMapFunc(electionsOf)).
		Complete(reconcile.TypedFunc[election](s.reconcile))
}

func (s *StaleRoles) reconcile(ctx context.Context, e election) (ctrl.Result, error) {
	pods, err := podcache.PodsOf(ctx, s.Client, e)
	if err != nil {
		return ctrl.Result{}, err
	}
	if len(pods) == 0 {
		delete(s.doubted, e)
	}
	for _, pod := range stale(pods, s.RoleLabel, s.doubted[e]) {
		if err := s.clear(ctx, e, pod); err != nil {
			return ctrl.Result{}, err
		}
	}
	return ctrl.Result{}, nil
}

// term is what a Pod with the active role says about its term.
type term struct {
	pod     types.UID
	version string // of the Pod
	fencing string // the source of the token
	nodes   nodelist.List
	token   uint64    // 0 without fencing
	since   time.Time // by the clock of the Pod's machine; zero if it is unknown
}

func termOf(pod *corev1.Pod) term {
	status, _ := podview.ReadStatus(pod.Annotations)
	return term{pod.UID, pod.ResourceVersion, status.Fencing, nodelist.Of(pod), token(pod), termStart(pod)}
}

// restores reports whether the sidecar has published the term again after the controller cleared
// it.
func (t term) restores(cleared term) bool {
	return t.pod == cleared.pod && t.since.Equal(cleared.since) && t.version != cleared.version
}

// follows reports whether t began after the other term. Fencing tokens of one source prove that.
// Without them, the clocks of two machines decide. If these disagree so much that the controller
// has cleared the holder's label, the holder restores it, which a dead sidecar cannot do.
func (t term) follows(other, doubted term) bool {
	switch {
	case t.nodes.Conflicts(other.nodes): // both labels may be true
		return false
	case t.token != 0 && other.token != 0 && t.fencing == other.fencing:
		return t.token > other.token
	case t.since.IsZero() || other.since.IsZero() || other.restores(doubted):
		return false
	}
	return t.restores(doubted) || t.since.After(other.since)
}

// stale returns the Pods that have the active role but cannot be active: finished Pods, and Pods
// whose term another term has followed.
func stale(pods []*corev1.Pod, roleLabel string, doubted term) []*corev1.Pod {
	var active, out []*corev1.Pod
	var terms []term
	for _, pod := range pods {
		switch {
		case pod.Labels[roleLabel] != annotations.RoleActive:
		case podview.Finished(pod):
			out = append(out, pod)
		default:
			active, terms = append(active, pod), append(terms, termOf(pod))
		}
	}
	for i, pod := range active {
		if slices.ContainsFunc(terms, func(t term) bool { return t.follows(terms[i], doubted) }) {
			out = append(out, pod)
		}
	}
	return out
}

// token returns the Pod's fencing token, or 0 if it has none.
func token(pod *corev1.Pod) uint64 {
	n, err := strconv.ParseUint(pod.Annotations[annotations.FencingToken], 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// clear changes the Pod only if the cache has its latest version, because the sidecar may have
// become active again.
func (s *StaleRoles) clear(ctx context.Context, e election, pod *corev1.Pod) error {
	c := change{
		labels:      map[string]any{s.RoleLabel: annotations.RoleStandby},
		annotations: map[string]any{annotations.FencingToken: nil, annotations.ActiveSince: nil},
		sameVersion: true,
	}
	if pod.Annotations[annotations.DeletionCost] == annotations.ActiveCost {
		c.annotations[annotations.DeletionCost] = nil
	}
	err := patchPod(ctx, s.Client, pod, c)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil // a changed Pod causes another call, and a deleted Pod needs none
	}
	if err != nil {
		return err
	}
	s.doubted[e] = termOf(pod)
	s.cleared.Inc()
	s.Log.Info("stale role cleared", "namespace", pod.Namespace, "pod", pod.Name, "token", token(pod))
	return nil
}
