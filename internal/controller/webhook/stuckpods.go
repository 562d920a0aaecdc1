package webhook

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/controller/paging"
	"github.com/podlease/podlease/internal/pod/podview"
)

// stuckPods returns the Pods of a workload whose end is not in sight, if the write could depend on them.
func (w *Workloads) stuckPods(ctx context.Context, write advice.Write) (stuck []corev1.Pod) {
	workload := write.Written
	selector, err := metav1.LabelSelectorAsSelector(workload.Selector)
	if err != nil || !write.DeletesFirst() {
		return nil
	}
	w.lookUp(ctx, func(ctx context.Context) {
		err := paging.Each(ctx, w.Live, &corev1.PodList{}, func(pod *corev1.Pod) error {
			if len(stuck) < mostPods && podview.Stuck(pod, w.Silent(pod)) {
				stuck = append(stuck, *pod.DeepCopy())
			}
			return nil
		}, client.InNamespace(workload.Namespace), client.MatchingLabelsSelector{Selector: selector})
		if err != nil {
			w.Log.Error(err, "old Pods of a workload not checked", "namespace", workload.Namespace)
		}
	})
	return stuck
}
