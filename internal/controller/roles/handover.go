package roles

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/podlease/podlease/internal/annotations"
	"github.com/podlease/podlease/internal/controller/podcache"
)

// Handover moves the active role away from a Pod whose app container does not run, and to a new
// revision if the rollout waits for it. It writes only the condition of a readiness gate, and
// annotations that users may write too.
type Handover struct {
	Client client.Client
	// Live reads the owners of Pods without a cache, because Handover needs them only during a
	// rollout.
	Live      client.Reader
	RoleLabel string
	Events    events.EventRecorder
	Log       logr.Logger
}

// SetupWithManager registers the controller.
func (h *Handover) SetupWithManager(mgr ctrl.Manager) error {
	return builder.TypedControllerManagedBy[election](mgr).Named("handover").
		Watches(&corev1.Pod{}, handler.TypedEnqueueRequestsFromMapFunc(electionsOf)).
		Complete(reconcile.TypedFunc[election](h.reconcile))
}

func (h *Handover) reconcile(ctx context.Context, e election) (ctrl.Result, error) {
	pods, err := podsOf(ctx, h.Client, e)
	if err != nil {
		return ctrl.Result{}, err
	}
	newest, err := h.newestRevisions(ctx, pods)
	if err != nil {
		return ctrl.Result{}, err
	}
	plan := makePlan(pods, newest, h.RoleLabel, time.Now())
	return ctrl.Result{RequeueAfter: plan.requeueAfter}, h.apply(ctx, pods, plan)
}

// apply lowers the priority of Pods before the active Pod steps down. Otherwise the wrong Pod could
// acquire the lease.
func (h *Handover) apply(ctx context.Context, pods []*corev1.Pod, plan plan) error {
	for _, pod := range pods {
		c := change{annotations: priorityChange(pod, plan.lower[pod.UID]),
			condition: conditionChange(pod, plan.conditions)}
		if c.annotations == nil && c.condition == nil {
			continue
		}
		if changed, err := h.patch(ctx, pod, c); err != nil {
			return err
		} else if changed && c.condition != nil && c.condition.Reason == commandFailed && appOf(pod).failed() {
			h.reportFailure(pod)
		}
	}
	s := plan.stepDown
	if s.pod == nil || s.pod.Annotations[annotations.StepDown] == s.value {
		return nil
	}
	changed, err := h.patch(ctx, s.pod, change{annotations: map[string]any{annotations.StepDown: s.value}})
	if changed {
		h.Events.Eventf(s.pod, nil, s.eventType, "RoleMoved", "HandOver",
			"The controller asks the active Pod to hand over: %s", s.reason)
	}
	return err
}

func (h *Handover) reportFailure(pod *corev1.Pod) {
	app := appOf(pod)
	h.Events.Eventf(pod, nil, corev1.EventTypeWarning, "CommandFailed", "HandOver",
		"The command ended with code %d. The rollout waits, and a Pod of the old revision keeps the role: "+
			"fix the command or roll back. To try this revision again, run kubectl delete pod --namespace %s %s",
		app.ended.ExitCode, pod.Namespace, pod.Name)
}

// patch reports whether it changed the Pod. It returns no error if the Pod no longer exists.
func (h *Handover) patch(ctx context.Context, pod *corev1.Pod, c change) (bool, error) {
	err := patchPod(ctx, h.Client, pod, c)
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return false, nil // the Pod no longer exists, or a new Pod has its name
	}
	if err != nil {
		return false, err
	}
	h.Log.Info("pod changed", "namespace", pod.Namespace, "pod", pod.Name,
		"annotations", c.annotations, "condition", c.condition)
	return true, nil
}

// priorityChange returns the annotations that lower a Pod's priority for a reason. Without a
// reason, it removes them, and the sidecar uses the priority from its flag again. It returns nil if
// nothing changes.
func priorityChange(pod *corev1.Pod, reason string) map[string]any {
	before, priority := pod.Annotations[annotations.Lowered], pod.Annotations[annotations.Priority]
	switch {
	case reason == before && (reason == "" || priority == priorityOf(reason)):
		return nil
	case reason != "":
		return map[string]any{annotations.Lowered: reason, annotations.Priority: priorityOf(reason)}
	case priority == priorityOf(before):
		return map[string]any{annotations.Lowered: nil, annotations.Priority: nil}
	}
	return map[string]any{annotations.Lowered: nil} // a user has changed the priority, so keep it
}

// conditionChange returns nil if the Pod already has the wanted condition.
func conditionChange(pod *corev1.Pod, wanted map[types.UID]corev1.PodCondition) *corev1.PodCondition {
	want, ok := wanted[pod.UID]
	have := commandCondition(pod)
	if !ok || have.Status == want.Status && have.Reason == want.Reason {
		return nil
	}
	want.LastTransitionTime = have.LastTransitionTime
	if have.Status != want.Status {
		want.LastTransitionTime = metav1.Now()
	}
	return &want
}

// newestRevisions returns the newest revision of each workload whose rollout can depend on the
// active role. It reads the owners only if a workload has Pods of several revisions.
func (h *Handover) newestRevisions(ctx context.Context, pods []*corev1.Pod) (map[string]string, error) {
	byWorkload := map[string][]*corev1.Pod{}
	for _, pod := range pods {
		if revision(pod) != "" && !podcache.Finished(pod) && (readyWhenActive(pod) || waitsForCommand(pod)) {
			byWorkload[workloadOf(pod)] = append(byWorkload[workloadOf(pod)], pod)
		}
	}
	newest := map[string]string{}
	for workload, pods := range byWorkload {
		revisions := map[string]bool{}
		for _, pod := range pods {
			revisions[revision(pod)] = true
		}
		revision, err := revision(pods[0]), error(nil)
		if len(revisions) > 1 {
			revision, err = h.newest(ctx, pods[0].Namespace, pods)
		}
		if err != nil {
			return nil, err
		}
		if revision != "" {
			newest[workload] = revision
		}
	}
	return newest, nil
}

// newest reads the newest revision from the owners of the Pods. The age of a Pod does not tell,
// because Kubernetes may replace a Pod of an old revision during the rollout.
func (h *Handover) newest(ctx context.Context, namespace string, pods []*corev1.Pod) (string, error) {
	newest, highest := "", int64(-1)
	read := map[string]bool{}
	for _, pod := range pods {
		o := metav1.GetControllerOfNoCopy(pod)
		if o == nil || read[o.Name] {
			continue
		}
		read[o.Name] = true
		key := types.NamespacedName{Namespace: namespace, Name: o.Name}
		if o.Kind == "StatefulSet" {
			return h.updateRevision(ctx, key)
		}
		n, err := h.replicaSetRevision(ctx, key)
		if err != nil {
			return "", err
		}
		if o.Kind == "ReplicaSet" && n > highest {
			newest, highest = o.Name, n
		}
	}
	return newest, nil
}

func (h *Handover) updateRevision(ctx context.Context, key types.NamespacedName) (string, error) {
	set := &appsv1.StatefulSet{}
	if err := h.Live.Get(ctx, key, set); err != nil {
		return "", client.IgnoreNotFound(fmt.Errorf("read StatefulSet %s: %w", key, err))
	}
	return set.Status.UpdateRevision, nil
}

// revisionAnnotations are the annotations in which Deployments and Argo Rollouts write a revision's
// number.
var revisionAnnotations = []string{"deployment.kubernetes.io/revision", "rollout.argoproj.io/revision"}

// replicaSetRevision returns the revision number of a ReplicaSet, or -1 if it has none.
func (h *Handover) replicaSetRevision(ctx context.Context, key types.NamespacedName) (int64, error) {
	set := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "ReplicaSet"}}
	if err := h.Live.Get(ctx, key, set); err != nil {
		return -1, client.IgnoreNotFound(fmt.Errorf("read ReplicaSet %s: %w", key, err))
	}
	for _, a := range revisionAnnotations {
		if n, err := strconv.ParseInt(set.Annotations[a], 10, 64); err == nil {
			return n, nil
		}
	}
	return -1, nil
}
