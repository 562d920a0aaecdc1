package webhook

import (
	"context"
	"fmt"
	"net/http"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
)

// StandbysPath is the path of the webhook for podlease.io/standbys. A controller that does not know
// the annotation has no such path, so the API server refuses the write.
const StandbysPath = "/standbys"

// mostPods bounds the look-up of a workload's Pods.
const mostPods = 50

// Standbys sets the replicas of a Deployment or StatefulSet as podlease.io/standbys asks.
type Standbys struct {
	// Live reads the Pods of a workload. The cache has only those with a sidecar.
	Live client.Reader
	// Injected selects the Pods that the API server sends to the webhook for Pods.
	Injected labels.Selector
	Log      logr.Logger
}

var _ admission.Handler = (*Standbys)(nil)

// Handle answers one admission request.
func (s *Standbys) Handle(ctx context.Context, req admission.Request) admission.Response {
	ctx, cancel := context.WithTimeout(ctx, callBudget)
	defer cancel()
	write, err := readWrite(req)
	if err != nil {
		return admission.Errored(http.StatusBadRequest, fmt.Errorf("podlease: %w", err))
	}
	write.Stored = write.Stored.InjectedOnlyIf(s.Injected)
	write.Written = write.Written.InjectedOnlyIf(s.Injected)
	log := s.Log.WithValues("kind", req.Kind.Kind, "namespace", req.Namespace, "name", req.Name)
	replicas, findings := write.Decide()
	written := write.Written.Replicas
	if replicas > written && write.Grows(replicas) {
		if write.Pods, err = podsOf(ctx, s.Live, write.Written); err != nil {
			log.Error(err, "workload not admitted")
			return admission.Errored(http.StatusInternalServerError, fmt.Errorf("podlease: %w", err))
		}
		replicas, findings = write.Decide()
	}
	log.V(1).Info("replicas decided", "written", written, "replicas", replicas)
	const spec = `{"spec":{"replicas":%d}}`
	return admission.PatchResponseFromRaw(fmt.Appendf(nil, spec, written), fmt.Appendf(nil, spec, replicas)).
		WithWarnings(podplan.Texts(findings)...)
}

// podsOf returns the metadata of the unfinished Pods that a workload's selector matches.
func podsOf(ctx context.Context, live client.Reader, w advice.Workload) ([]corev1.Pod, error) {
	selector, err := metav1.LabelSelectorAsSelector(w.Selector)
	if err != nil || w.Selector == nil || w.Namespace == "" {
		return nil, nil //nolint:nilerr // The API server refuses such a workload, with a better message.
	}
	return podsBeside(ctx, live, w, selector)
}

// podsBeside returns the metadata of those unfinished Pods in a workload's namespace that match a selector.
func podsBeside(
	ctx context.Context, live client.Reader, w advice.Workload, selector labels.Selector,
) ([]corev1.Pod, error) {
	unfinished := fields.AndSelectors(
		fields.OneTermNotEqualSelector("status.phase", string(corev1.PodSucceeded)),
		fields.OneTermNotEqualSelector("status.phase", string(corev1.PodFailed)))
	list := &metav1.PartialObjectMetadataList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"}}
	err := live.List(ctx, list, client.InNamespace(w.Namespace), client.Limit(mostPods),
		client.MatchingLabelsSelector{Selector: selector}, client.MatchingFieldsSelector{Selector: unfinished})
	if err != nil {
		return nil, fmt.Errorf("list the Pods of %s %s/%s: %w", w.Kind, w.Namespace, w.Name, err)
	}
	pods := make([]corev1.Pod, len(list.Items))
	for n, item := range list.Items {
		pods[n].ObjectMeta = item.ObjectMeta
	}
	return pods, nil
}
