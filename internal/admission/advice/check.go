package advice

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
)

// Result has the warnings or the refusal for a user who applies a workload.
type Result struct {
	// Findings are for a caller that sees the cluster, and shows all of them each time. They have all
	// warnings, and the hints except those about unseen Services and about the Pod's mesh.
	Findings []podplan.Finding
	Warnings []string
	// Hints are about what the review cannot see or judge, so they may not apply.
	Hints   []string
	Refusal error
	// Pod is the injected trial Pod, or nil.
	Pod *corev1.Pod
}

// Check injects the sidecar into a trial Pod of the workload, and checks the workload and the objects
// beside it. The check at apply, adopt and doctor all get their findings here.
func Check(w Workload, settings injection.Settings, c Cluster) Result {
	c.Minor, c.RoleLabel = settings.KubernetesMinor, settings.RoleLabel
	plain, request := c.withDefaults(w.Pod), w.request()
	request.LimitRanges = within(w.Namespace, c.LimitRanges)
	trial := injection.Inject(plain, request, settings)
	result := Result{Pod: trial.Pod, Findings: w.Findings(c)}
	for _, warning := range trial.Warnings {
		if !slices.Contains(podplan.Texts(result.Findings), warning) {
			result.Findings = append(result.Findings, podplan.Finding{Kind: podplan.OtherWarning, Problem: warning})
		}
	}
	if trial.Refusal != nil {
		result.Refusal = fmt.Errorf("%s: %w", w.Path, trial.Refusal)
	}
	if trial.Pod == nil {
		result.Warnings = podplan.Texts(result.Findings)
		return result
	}
	warnings := slices.Concat(result.Findings, w.Unobeyed(c), w.withoutProbe(), w.sizeFindings(c, plain, trial.Pod))
	hints := slices.Concat(w.runHints(), w.PartFindings(within(w.Namespace, c.Claims)))
	result.Findings, result.Warnings = slices.Concat(warnings, hints), podplan.Texts(warnings)
	result.Hints = podplan.Texts(slices.Concat(w.serviceHints(c), injection.MeshFindings(trial.Pod, c.Services...), hints))
	if refused := cmp.Or(w.checkReadiness(), w.checkRun()); refused != nil {
		result.Refusal = fmt.Errorf("podlease: %w", w.Blame(refused, w.Path.Child("metadata")))
	}
	return result
}
