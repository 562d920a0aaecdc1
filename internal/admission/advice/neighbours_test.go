package advice_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
)

// doctor checks each workload beside all others, so a cost for each neighbour grows with the square.
func TestACheckAllocatesNothingForUnrelatedNeighbours(t *testing.T) {
	w, _ := advice.AsWorkload(deployment(2, nil, "mode", "worker"))
	allocations := func(neighbours int) float64 {
		var c advice.Cluster
		for n := range neighbours {
			d := deployment(2, nil, "mode", "worker")
			d.Name = fmt.Sprint("another-workload-with-a-long-name-", n)
			other, _ := advice.AsWorkload(d)
			c.Workloads = append(c.Workloads, other)
			c.Services = append(c.Services, &corev1.Service{
				ObjectMeta: d.ObjectMeta, Spec: corev1.ServiceSpec{Selector: map[string]string{"app": d.Name}},
			})
		}
		return testing.AllocsPerRun(1, func() { advice.CheckOffline(w, c, advice.Doctor) })
	}
	const neighbours = 1000
	if more := allocations(neighbours) - allocations(0); more >= neighbours/2 {
		t.Errorf("%d neighbours cost %v allocations, want about none", neighbours, more)
	}
}
