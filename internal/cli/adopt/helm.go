package adopt

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/pod/podview"
)

// ValuesFile is the file for the values of all steps. It is separate from the user's own file, so
// an upgrade without it removes podlease. With --reuse-values, no upgrade could remove a value
// again.
const ValuesFile = "podlease.yaml"

// AnnotationsValue is the usual key of a chart's value for the annotations of its Pods.
const AnnotationsValue = "podAnnotations"

func managedByHelm(o metav1.Object) bool {
	set := o.GetLabels()
	return set["app.kubernetes.io/managed-by"] == "Helm" || set["heritage"] == "Helm" ||
		set["helm.sh/chart"]+o.GetAnnotations()[podview.HelmRelease] != ""
}

// releaseOf is empty if the object does not say to which release it belongs. Helm writes the
// annotation itself, but a chart may put anything into the labels.
func releaseOf(o metav1.Object) string {
	instance, release := o.GetLabels()["app.kubernetes.io/instance"], o.GetLabels()["release"]
	if instance != "" && release != "" && instance != release {
		return o.GetAnnotations()[podview.HelmRelease]
	}
	return cmp.Or(o.GetAnnotations()[podview.HelmRelease], instance, release)
}

// helm returns a command for the release, with the user's own values. Helm 3 and Helm 4 take the
// same words. Without --version, an upgrade would also bring the newest chart.
func (p *planner) helm(verb string, flags ...string) string {
	release := `"$RELEASE"`
	if p.Helm.Release != "" {
		release = plaintext.Shell(p.Helm.Release)
	}
	words := []string{"helm", verb}
	if p.Kubeconfig != "" {
		words = append(words, "--kubeconfig", p.Kubeconfig)
	}
	if p.Context != "" {
		words = append(words, "--kube-context", p.Context)
	}
	if namespace := cmp.Or(p.Workload.GetAnnotations()[podview.HelmNamespace], p.Namespace); namespace != "" {
		words = append(words, "-n", namespace)
	}
	return plaintext.Shell(words...) + " " + release + ` "$CHART" --version "$VERSION" -f "$VALUES" ` +
		plaintext.Shell(flags...)
}

func (p *planner) upgrade() string { return p.helm("upgrade", "-f", ValuesFile) }

// renderCheck returns a command that fails unless the values reach the workload, and no other one. A
// chart ignores a value that it does not know. Other workloads that use podlease today may go on.
func (p *planner) renderCheck() string {
	check := []string{"adopt", "-f", "-", string(p.workload()), "--check"}
	if p.wish.Command != "" {
		check = append(check, "--command", p.wish.Command)
	}
	if p.wish.StopSignal != "" {
		check = append(check, "--stop-signal", p.wish.StopSignal)
	}
	for _, other := range p.otherUsers() {
		check = append(check, "--accept="+other.Target())
	}
	return p.helm("template", "-f", ValuesFile) + " | " + p.podlease(check...)
}
