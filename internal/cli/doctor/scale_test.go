package doctor

import (
	"context"
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// besideOthers returns a cluster with one worker, and n Deployments with Services in other namespaces.
func besideOthers(n int) *examination {
	workload := func(namespace string, keys map[string]string) advice.Workload {
		d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "web"}}
		d.Spec.Template.ObjectMeta = metav1.ObjectMeta{Labels: map[string]string{"app": "web"}, Annotations: keys}
		d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "app", Command: []string{"/app"}}}
		w, _ := advice.AsWorkload(d)
		return w
	}

	e := &examination{roleLabels: []string{annotations.Role}}
	e.workloads = append(e.workloads, workload("shop", map[string]string{annotations.Mode: annotations.ModeWorker}))
	for i := range n {
		w := workload(fmt.Sprint("team-", i), nil)
		e.workloads = append(e.workloads, w)
		e.services = append(e.services, &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: w.Name},
			Spec:       corev1.ServiceSpec{Selector: w.Template.Labels},
		})
	}
	return e
}

func TestAReviewAllocatesNothingForTheServicesOfOtherNamespaces(t *testing.T) {
	allocations := func(others int) float64 {
		e := besideOthers(others)
		return testing.AllocsPerRun(1, func() { e.review(e.workloads[0], nil, advice.Cluster{Services: e.services}) })
	}
	const others = 1000
	if more := allocations(others) - allocations(0); more >= others/2 {
		t.Errorf("%d other Services cost %v allocations, want about none", others, more)
	}
}

// Ten times the workloads should take about ten times as long.
func BenchmarkOtherWorkloads(b *testing.B) {
	for _, n := range []int{1000, 10000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			e := besideOthers(n)
			for b.Loop() {
				e.check(context.Background(), "services", e.endpoints)
				for _, w := range e.workloads {
					e.review(w, nil, advice.Cluster{Services: e.services})
				}
			}
		})
	}
}
