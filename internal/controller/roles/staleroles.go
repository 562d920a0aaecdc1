package roles

import (
	"context"
	"strconv"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/podlease/podlease/internal/annotations"
	"github.com/podlease/podlease/internal/controller/podcache"
)

// deletionCostActive is the deletion cost that an active sidecar sets. Pod templates do not use it.
const deletionCostActive = "2147483647"

// StaleRoles sets the role label of a Pod to standby if another Pod is active with a higher token.
// The Pod's sidecar normally does this, but it may have crashed, or it cannot reach the API server.
type StaleRoles struct {
	Client    client.Client
	RoleLabel string
	Log       logr.Logger

	cleared prometheus.Counter
}

// SetupWithManager registers the controller and its metric.
func (s *StaleRoles) SetupWithManager(mgr ctrl.Manager, registry prometheus.Registerer) error {
	s.cleared = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "podlease_stale_roles_cleared_total",
		Help: "Role labels that the controller set to standby, because the Pod's term was over.",
	})
	registry.MustRegister(s.cleared)
	return builder.TypedControllerManagedBy[election](mgr).Named("stale-roles").
		Watches(&corev1.Pod{}, handler.TypedEnqueueRequestsFromMapFunc(electionsOf(electionOf))).
		Complete(reconcile.TypedFunc[election](s.reconcile))
}

func (s *StaleRoles) reconcile(ctx context.Context, e election) (ctrl.Result, error) {
	pods, err := podsOf(ctx, s.Client, e, electionOf)
	if err != nil {
		return ctrl.Result{}, err
	}
	for _, pod := range stale(pods, s.RoleLabel) {
		if err := s.clear(ctx, pod); err != nil {
			return ctrl.Result{}, err
		}
	}
	return ctrl.Result{}, nil
}

// stale returns the Pods that have the active role but cannot be active: finished Pods, and Pods
// whose token is lower than the highest. It ignores the token of Pods without one.
func stale(pods []*corev1.Pod, roleLabel string) []*corev1.Pod {
	var active, out []*corev1.Pod
	var highest uint64
	for _, pod := range pods {
		switch {
		case pod.Labels[roleLabel] != annotations.RoleActive:
		case podcache.Finished(pod):
			out = append(out, pod)
		default:
			active = append(active, pod)
			highest = max(highest, token(pod))
		}
	}
	for _, pod := range active {
		if t := token(pod); t != 0 && t < highest {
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
func (s *StaleRoles) clear(ctx context.Context, pod *corev1.Pod) error {
	c := change{
		labels:      map[string]any{s.RoleLabel: annotations.RoleStandby},
		annotations: map[string]any{annotations.FencingToken: nil, annotations.ActiveSince: nil},
		sameVersion: true,
	}
	if pod.Annotations[corev1.PodDeletionCost] == deletionCostActive {
		c.annotations[corev1.PodDeletionCost] = nil
	}
	err := patchPod(ctx, s.Client, pod, c)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil // a changed Pod causes another call, and a deleted Pod needs none
	}
	if err != nil {
		return err
	}
	s.cleared.Inc()
	s.Log.Info("stale role cleared", "namespace", pod.Namespace, "pod", pod.Name, "token", token(pod))
	return nil
}
