package podcache

import (
	"encoding/json"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

func TestTrimMakesLargePodsSmall(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{}, Labels: map[string]string{}}}
	p.Annotations[annotations.StepDown], p.Annotations["podlease.io/other"], p.Labels[long] = long, long, "x"
	p.OwnerReferences = []metav1.OwnerReference{{Name: long, Kind: long, APIVersion: long}, {Name: long}}
	p.Spec.InitContainers = []corev1.Container{{Name: "podlease", Args: []string{"--redis=" + long}}}
	p.Spec.Containers = make([]corev1.Container, 10000)
	p.Status.ContainerStatuses = make([]corev1.ContainerStatus, 10000)
	p.Status.Conditions = []corev1.PodCondition{{Type: annotations.CommandWorks, Reason: long, Message: long}}
	trimmed, err := Trim(annotations.Role)(p)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(trimmed)
	if err != nil || len(text) > 32<<10 {
		t.Errorf("%d bytes are cached, %v", len(text), err)
	}
}

func TestTrimKeepsTheStatusOfAPodWithLongNames(t *testing.T) {
	long := strings.Repeat("x", 195)
	p := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: long[:63], Command: []string{"app"}}}}}
	p.Name, p.Annotations = long, map[string]string{annotations.Inject: "true", annotations.OnLoss: "exec"}
	r := injection.Inject(p, podplan.Request{Namespace: "shop"},
		injection.Settings{Image: long, Quorums: map[string]injection.QuorumSettings{"default": {}}})
	if r.Refusal != nil {
		t.Fatal(r.Refusal)
	}
	if _, ok := podview.ReadStatus(selected(cachedAnnotations, r.Pod.Annotations)); !ok {
		t.Errorf("the cache cuts a status of %d bytes", len(r.Pod.Annotations[annotations.Status]))
	}
}
