package docs_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/controller/config"
	"github.com/podlease/podlease/internal/testkit/markdown"
)

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// defaultSettings returns those of a controller that the chart has installed with its defaults.
func defaultSettings(t *testing.T) injection.Settings {
	t.Helper()
	chart := decode[corev1.ConfigMap](t, read(t, root+"/config/controller/controller_config_map.yaml"))
	file := decode[config.File](t, chart.Data["config.yaml"])
	settings, err := file.Settings("dev", 34)
	if err != nil {
		t.Fatal(err)
	}
	quorum := settings.Quorums["default"]
	quorum.SecretKeys = []string{"username", "password", "ca.crt"}
	return settings.WithQuorum("default", quorum)
}

func TestTheManualShowsWhatTheWebhookAddsToTheReadmesPod(t *testing.T) {
	const page = "docs/reference/injected-pod.md"
	template := decode[appsv1.Deployment](t, read(t, root+"/docs/snippets/worker.yaml")).Spec.Template
	pod := &corev1.Pod{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}, ObjectMeta: template.ObjectMeta, Spec: template.Spec,
	}
	pod.GenerateName = "counter-6944998df-"
	pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey] = "6944998df"
	pod.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "counter-6944998df", Controller: new(true)},
	}
	result := injection.Inject(pod, podplan.Request{Namespace: "default"}, defaultSettings(t))
	if result.Refusal != nil {
		t.Fatal(result.Refusal)
	}

	text := read(t, root+"/"+page)
	blocks := markdown.Blocks(text)
	if len(blocks) != 2 {
		t.Fatalf("%s has %d blocks of code, want the Pod before and after", page, len(blocks))
	}
	for n, p := range []*corev1.Pod{pod, result.Pod} {
		p.OwnerReferences = nil
		manifest, err := yaml.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		text = strings.Replace(text, blocks[n].Code, strings.TrimSuffix(string(manifest), "status: {}\n"), 1)
	}
	expectGenerated(t, page, text)
}
