package doctor

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestRunningPodsAreComparedWithTheInstalledList(t *testing.T) {
	pod := &corev1.Pod{}
	pod.Annotations = map[string]string{annotations.Status: `{"lock":"shop/web","quorum":"default"}`}
	pod.Spec.InitContainers = []corev1.Container{{Name: "podlease", Args: []string{"--redis=a:1,b:1,c:1"}}}
	for quorum, problems := range map[string]int{
		`default: {nodes: ["a:1", "b:1", "c:1", "d:1"], copySecret: true}`:       0,
		`default: {nodes: ["a:1", "b:1", "c:1", "d:1", "e:1"]}`:                  1,
		`default: {nodes: ["a:1", "b:1", "c:1"], keyPrefix: "eu:"}`:              1,
		`default: {nodes: ["x:1", "y:1", "z:1"], sameAs: ["a:1", "b:1", "c:1"]}`: 0,
		`other: {nodes: ["x:1"]}`: 0,
	} {
		e := &examination{members: []cluster.Member{{Candidate: cluster.Candidate{Pod: pod}}}}
		err := e.installed.parse("quorums:\n  " + quorum)
		e.check(t.Context(), "installed node lists", e.installedLists)
		if err != nil || len(e.result.checks) != problems {
			t.Errorf("%s: %+v, want %d problems; error %v", quorum, e.result.checks, problems, err)
		}
	}
}
