package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/cli/redischeck"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// findings reports the findings of package advice for the workloads and their Pods. It makes the
// same checks as the webhook does when a user applies a workload, but sees more of the cluster.
func (e *examination) findings(ctx context.Context) (success string, err error) {
	facts := advice.ClusterOf(e.surroundings(ctx))
	facts.Minor, facts.Services, facts.Defaults = e.Minor(ctx), e.services, e.installed.sizes()
	reported := map[string][]podplan.Finding{} // by namespace
	for _, w := range e.workloads {
		if wantsSidecar(w.Object) && !w.WantsSidecar() {
			e.report(sidecarMissing, redischeck.Warning, fmt.Sprintf("move the annotation to %s.metadata.annotations", w.Path),
				"%s has podlease.io/mode or podlease.io/inject itself, and no Pod with the sidecar", w.ID())
			continue
		}
		reported[w.Namespace] = append(reported[w.Namespace], e.review(w, facts)...)
	}
	// A Pod has what other webhooks have added, and its owner may be of a kind that podlease does not know.
	for i, c := range e.candidates {
		if i > 0 && e.candidates[i-1].Lock == c.Lock {
			continue
		}
		status, _ := podview.ReadStatus(c.Annotations)
		facts.RoleLabel = c.RoleLabel()
		ofPod := slices.DeleteFunc(facts.PodFindings(podplan.OutlineOf(c.Pod)), func(f podplan.Finding) bool {
			return slices.Contains(reported[c.Namespace], f)
		})
		for _, f := range slices.Concat(podplan.UnstableLockName(status.UnstableName),
			injection.MeshFindings(c.Pod, e.services...), ofPod) {
			e.addFinding("Pod "+c.ID(), f, slices.Contains(mistakes, f.Kind))
		}
	}
	return "", nil
}

// surroundings lists the kinds that the review reads, except Services.
func (e *examination) surroundings(ctx context.Context) (objects []metav1.Object) {
	if len(e.candidates) == 0 && !slices.ContainsFunc(e.workloads, advice.Workload.WantsSidecar) {
		return nil
	}
	core := corev1.SchemeGroupVersion.WithResource
	for _, kind := range []struct {
		check string
		schema.GroupVersionResource
	}{
		{"autoscalers", autoscalingv2.SchemeGroupVersion.WithResource("horizontalpodautoscalers")},
		{"client ports", networkingv1.SchemeGroupVersion.WithResource("networkpolicies")},
		{"limit ranges", core("limitranges")},
		{"quotas", core("resourcequotas")},
		{"claims", core("persistentvolumeclaims")},
	} {
		found, err := e.Objects(ctx, kind.GroupVersionResource, e.namespace)
		if err != nil {
			e.skip(kind.check, err)
		}
		objects = append(objects, found...)
	}
	return objects
}

// review reports the findings of a workload, and returns them. Most users cannot read the
// controller's settings, so the trial injection allows all that an installation can allow.
func (e *examination) review(w advice.Workload, facts advice.Cluster) []podplan.Finding {
	facts.RoleLabel = e.roleLabels[len(e.roleLabels)-1]
	var pods int32
	for _, c := range e.candidates {
		if w.Owns(c.Workload) {
			facts.RoleLabel = c.RoleLabel()
			pods++
		}
	}
	lacksPods := pods < w.WantedPods || w.Failure != ""
	meta := podsettings.Metadata{Annotations: w.Template.Annotations, Labels: w.Template.Labels}
	typos := podsettings.Unknown(meta, facts.Installation())
	findings := slices.Concat(advice.CheckOffline(w, facts).Findings, w.MissingStandby())
	for _, f := range findings {
		if f.Kind == podplan.LeaseNotObeyed { // e.unobeyed reports this, and knows whether the app asks
			continue
		}
		e.addFinding(w.Kind+" "+w.ID(), f, slices.Contains(mistakes, f.Kind) || slices.Contains(typos, f.Problem) ||
			lacksPods && slices.Contains(refusals, f.Kind))
	}
	return findings
}

// Only these findings change the exit code. Each other one is a note, because a workload that works
// may have it.
var (
	mistakes = []podplan.FindingKind{
		podplan.MisplacedSetting, podplan.SelectorHasRole, podplan.GuessedApp, podplan.UnstableLock,
		podplan.ReachesStandbys, podplan.UpdateStalls, podplan.BypassesForwarder, podplan.ForwarderGap,
		podplan.MeshClearText, podplan.HealthCheckLost, podplan.WaitsForProbe, podplan.ClientPortClosed,
		podplan.StandbyMissing, podplan.StandbysUnused,
	}
	// refusals count only while the workload lacks a Pod, because doctor may not know the sizes that
	// the installation gives to podlease's containers.
	refusals = []podplan.FindingKind{podplan.SizeRefused, podplan.QuotaTooSmall}
)

// sections has the findings whose section in the runbook is not workloadWarning.
var sections = map[podplan.FindingKind]problem{
	podplan.ClientPortClosed: clientPortClosed, podplan.PolicyOmitsPort: clientPortClosed,
	podplan.SizeRefused: containersDoNotFit, podplan.QuotaTooSmall: containersDoNotFit,
	podplan.RunNeverEnds: runNeverEnds, podplan.StandbyMissing: standbyMissing,
}

func (e *examination) addFinding(subject string, f podplan.Finding, isWarning bool) {
	verdict := redischeck.Fit
	if isWarning {
		verdict = redischeck.Warning
	}
	e.diagnosis.Add(redischeck.Check{
		Name: string(f.Kind), Verdict: verdict, Found: subject + ": " + f.Problem, Advice: f.Remedy,
		Docs: cmp.Or(sections[f.Kind], workloadWarning).docs(),
	})
}
