package operations_test

import (
	"context"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/testkit/markdown"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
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

// manifestOfRecipe replaces only the recipe's app, by one that writes a journal. The Deployment must be
// the recipe's last object.
func (w workload) manifestOfRecipe() (string, error) {
	const separator = "\n---\n"
	recipe, err := codeOf("recipes.md", w.Recipe)
	if err != nil {
		return "", err
	}
	objects := strings.Split(recipe, separator)
	last := len(objects) - 1
	var deployment appsv1.Deployment
	if err := yaml.UnmarshalStrict([]byte(objects[last]), &deployment); err != nil {
		return "", fmt.Errorf("the recipe %q: %w", w.Recipe, err)
	}

	pod := &deployment.Spec.Template.Spec
	journal := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: w.Journal}}
	pod.Volumes = []corev1.Volume{{Name: "journal", VolumeSource: journal}}
	app := &pod.Containers[0]
	app.Image = "localhost/operations-app:1"
	app.Command = []string{"/app", w.Command}
	app.Env = []corev1.EnvVar{
		{Name: "START", Value: fmt.Sprint(w.StartSeconds)}, {Name: "STOP", Value: fmt.Sprint(w.StopSeconds)},
	}
	app.VolumeMounts = []corev1.VolumeMount{{Name: "journal", MountPath: "/journal"}}

	changed, err := yaml.Marshal(deployment)
	objects[last] = string(changed)
	return strings.Join(objects, separator), err
}

// followRunbook runs the commands under a heading for a workload, only once.
func (r *run) followRunbook(heading string, w workload) {
	commands, err := codeOf("runbook.md", heading)
	r.Expect(err).NotTo(HaveOccurred())
	// A later -n of the runbook overrides this flag.
	inNamespace := fmt.Sprintf("kubectl() { command kubectl --namespace=%s \"$@\"; }\n", r.namespace)
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()

	r.log(fmt.Sprintf("the runbook's %q for %s", heading, w.Name))
	output, err := testcluster.Run(ctx, "", "sh", "-c", inNamespace+strings.ReplaceAll(commands, "orders", w.Name))
	r.Expect(err).NotTo(HaveOccurred())
	r.t.Log(output)
}
