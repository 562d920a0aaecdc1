package injection_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestValueOfTheChartIsALimitOnlyForItsContainers(t *testing.T) {
	s := settings()
	s.Defaults = map[string]string{annotations.CPU: "100m"}
	limits := map[string]string{}
	for _, c := range injection.Inject(server("on-loss", "exec"), request, s).Pod.Spec.InitContainers {
		limits[c.Name] = c.Resources.Limits.Cpu().String()
	}
	wantSame(t, "the CPU limits", limits,
		map[string]string{"podlease": "100m", "podlease-forwarder": "0"})
}

// Between two calls, a LimitRange or another webhook may give a limit to each container without one.
func TestSecondCallFollowsTheCPULimitsOfTheOtherContainers(t *testing.T) {
	p := inject(t, pod()).Pod
	p.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("50m")}
	sidecar(t, p).Resources.Limits[corev1.ResourceCPU] = resource.MustParse("50m") // below its request
	wantSame(t, "the limit", sidecar(t, inject(t, p).Pod).Resources.Limits.Cpu().String(), "100m")
}
