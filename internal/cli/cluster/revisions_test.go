package cluster

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// Otherwise podlease resume would give its head start to an old version, on migrated data.
func TestARelabelledPodIsOldBesideAWorkload(t *testing.T) {
	pod := &corev1.Pod{}
	pod.Labels = map[string]string{"pod-template-hash": "5d"}
	pod.Annotations = map[string]string{annotations.Status: `{"lock":"shop/web"}`}
	if !(Revisions{"shop/web": "web-6e"}).IsOld(NewCandidate(pod)) {
		t.Error("the Pod counts as new beside a workload")
	}
	if (Revisions{}).IsOld(NewCandidate(pod)) {
		t.Error("the Pod counts as old although no workload has a Pod")
	}
}
