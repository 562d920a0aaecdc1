package roles

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

func TestTheSidecarLearnsOnlyOfEarlyExitsOfOtherContainers(t *testing.T) {
	for name, tt := range map[string]struct {
		container int
		ran       time.Duration
		want      bool
	}{
		"a proxy exits at its start":  {1, time.Second, true},
		"a proxy exits after an hour": {1, time.Hour, false},
		"the app exits at its start":  {0, time.Second, false},
	} {
		pod := podNamed("a", able, beside(corev1.ContainerStatus{}),
			annotated(annotations.Status, `{"lock":"shop/orders","app":"app","verdicts":{"always":"app,nginx"}}`))
		pod.Spec.InitContainers[0].Args = []string{podview.RequireCommandFlag}
		end := ended(1, 0)
		end.Terminated.StartedAt = ago(tt.ran)
		pod.Status.ContainerStatuses[tt.container].LastTerminationState = end
		got := situation{pods: cached(t, pod)}.writes()[0].annotations[annotations.EarlyExit]
		if (got != nil) != tt.want {
			t.Errorf("%s: the annotation is %v, want one: %v", name, got, tt.want)
		}
	}
}
