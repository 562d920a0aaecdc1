package oldpods

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/testkit/stored"
)

func TestAStoredWaitLastsUntilTheOldPodIsGone(t *testing.T) {
	pod := stored.Object[corev1.Pod](t, "cb3475ca/pod-waiting.yaml")
	named, _ := podview.WaitsFor(pod)
	if Encode(named) != pod.Annotations[annotations.Conflict] || named.Name == "" || named.Address == "" {
		t.Fatalf("read %+v from %s", named, pod.Annotations[annotations.Conflict])
	}
	for want, finder := range map[string]Finder{
		named.Name: finderOf(new(0), of("plain", named.Name)), "": finderOf(new(0)),
	} {
		if waits, err := finder.Waits(t.Context(), pod); err != nil || waits[pod.UID].Name != want {
			t.Errorf("the Pod waits for %+v, want %q; error: %v", waits[pod.UID], want, err)
		}
	}
}
