package webhook_test

import (
	"encoding/json"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestTheWebhookReadsTheOwnerThatAModeNeeds(t *testing.T) {
	h := newHook(fake.NewClientBuilder().WithObjects(
		&batchv1.Job{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "owner", Annotations: map[string]string{
			batchv1.CronJobScheduledTimestampAnnotation: "2026-01-31T12:00:00Z",
		}}},
		&appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "owner", Annotations: map[string]string{
			"deployment.kubernetes.io/desired-replicas": "2", "deployment.kubernetes.io/max-replicas": "2",
		}}},
	).Build())
	for mode, c := range map[string]struct{ version, kind, want string }{
		"cron":   {"batch/v1", "Job", "--run-id=2026-01-31T12:00:00Z"},
		"server": {"apps/v1", "ReplicaSet", "PODLEASE_REPLACED_AFTER_EXIT"},
	} {
		p := pod("mode", mode, "lock", "shop/own", "command", "/app")
		p.OwnerReferences = []metav1.OwnerReference{
			{APIVersion: c.version, Kind: c.kind, Name: "owner", Controller: new(true)},
		}
		p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
		response := h.Handle(t.Context(), creation(t, p))
		if patches, err := json.Marshal(response.Patches); err != nil || !strings.Contains(string(patches), c.want) {
			t.Errorf("%s: the Pod lacks %s; result %v, error %v", mode, c.want, response.Result, err)
		}
	}
}
