package webhook

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/controller/review"
)

// Limits of the look-up of Services. It only improves warnings, so it must cost little.
const (
	servicesBudget = 2 * time.Second
	mostServices   = 500
	mostLookUps    = 4 // at once
)

// services returns the Services beside a workload that needs them, or nil if it cannot read them.
// A cache would hold all Services of the cluster, and could lack those of the same apply.
func (w *Workloads) services(ctx context.Context, workload review.Workload) (out []*corev1.Service) {
	namespace := workload.Namespace
	if !workload.NeedsServices() || namespace == "" {
		return nil
	}
	defer w.lookUps.Add(-1)
	if w.lookUps.Add(1) > mostLookUps {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, servicesBudget)
	defer cancel()
	var list corev1.ServiceList
	if err := w.Live.List(ctx, &list, client.InNamespace(namespace), client.Limit(mostServices)); err != nil {
		w.Log.Error(err, "services of a workload not checked", "namespace", namespace)
	}
	for n := range list.Items {
		out = append(out, &list.Items[n])
	}
	return out
}
