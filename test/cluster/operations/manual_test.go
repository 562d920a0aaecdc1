package operations_test

import (
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/testkit/markdown"
)

const repository = "../../../"

// codeOf returns the first code block under a heading of a page in docs.
func codeOf(page, heading string) (string, error) {
	code, err := markdown.ReadCode(repository+"docs/"+page, heading, "")
	if err != nil {
		return "", err
	}
	return code[0], nil
}

// manifestOfRecipe replaces only the recipe's app, by one that writes a journal. The workload must be
// the recipe's last object.
func (w workload) manifestOfRecipe() (string, error) {
	const separator = "\n---\n"
	recipe, err := codeOf("recipes.md", w.Recipe)
	if err != nil {
		return "", err
	}
	objects := strings.Split(recipe, separator)
	last := len(objects) - 1
	object, template := w.emptyObject()
	if err := yaml.UnmarshalStrict([]byte(objects[last]), object); err != nil {
		return "", fmt.Errorf("the recipe %q: %w", w.Recipe, err)
	}

	template.Annotations["podlease.io/accept"] = "volume/journal"
	pod := &template.Spec
	journal := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: w.Journal}}
	pod.Volumes = []corev1.Volume{{Name: "journal", VolumeSource: journal}}
	app := &pod.Containers[0]
	app.Image = "localhost/operations-app:1"
	app.Command = []string{"/app", w.Command}
	app.Env = []corev1.EnvVar{
		{Name: "START", Value: fmt.Sprint(w.StartSeconds)}, {Name: "STOP", Value: fmt.Sprint(w.StopSeconds)},
	}
	app.VolumeMounts = []corev1.VolumeMount{{Name: "journal", MountPath: "/journal"}}

	changed, err := yaml.Marshal(object)
	objects[last] = string(changed)
	return strings.Join(objects, separator), err
}

func (w workload) emptyObject() (runtime.Object, *corev1.PodTemplateSpec) {
	if w.StatefulSet {
		set := &appsv1.StatefulSet{}
		return set, &set.Spec.Template
	}
	deployment := &appsv1.Deployment{}
	return deployment, &deployment.Spec.Template
}
