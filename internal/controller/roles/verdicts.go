package roles

import (
	"context"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// Verdicts copies the kubelet's verdict on a Pod's containers to the annotation podlease.io/unready.
// A sidecar can read its Pod's annotations, but not its status.
type Verdicts struct {
	Client client.Client
	Log    logr.Logger
}

// SetupWithManager registers the controller.
func (v *Verdicts) SetupWithManager(mgr ctrl.Manager) error {
	return builder.ControllerManagedBy(mgr).Named("verdicts").For(&corev1.Pod{}).Complete(reconcile.Func(v.reconcile))
}

func (v *Verdicts) reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	pod := &corev1.Pod{}
	if err := v.Client.Get(ctx, req.NamespacedName, pod); err != nil || podview.Finished(pod) {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	c := change{annotations: difference(pod.Annotations, map[string]string{annotations.Unready: podview.Unready(pod)})}
	return ctrl.Result{}, ignoreOutdated(changePod(ctx, v.Client, v.Log.V(1), pod, c))
}
