package installation

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/survey"
	"github.com/podlease/podlease/internal/controller/injection"
	"github.com/podlease/podlease/internal/controller/podplan"
	"github.com/podlease/podlease/internal/controller/review"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// rollouts looks for workloads whose new revision has not passed its trial.
func (e *examination) rollouts(context.Context) (fit string, err error) {
	failed, interrupted := map[string][]string{}, map[string][]string{} // Pods by workload
	for _, c := range e.candidates {
		if c.CommandFailed() {
			failed[c.Workload] = append(failed[c.Workload], c.ID())
		}
		if c.TrialInterrupted() {
			interrupted[c.Workload] = append(interrupted[c.Workload], c.ID())
		}
	}
	for _, workload := range slices.Sorted(maps.Keys(interrupted)) {
		e.report(rolloutHangs, survey.Warning, "repair the cause in their events TrialInterrupted, then delete these Pods",
			"the rollout of %s waits, because the trial of %s was interrupted too often", workload, some(interrupted[workload]))
	}
	for _, workload := range slices.Sorted(maps.Keys(failed)) {
		e.report(rolloutHangs, survey.Warning, "read the logs of the app's container, "+
			"then correct the command, or run kubectl rollout undo",
			"the rollout of %s waits, because the command of %s failed", workload, some(failed[workload]))
	}
	return "", nil
}

// unobeyed looks for locks that have no effect. They do not change the exit code, because an app may
// ask only once a day, or read its role from the Pod's label.
func (e *examination) unobeyed(ctx context.Context) (fit string, err error) {
	for _, f := range e.Unobeyed(ctx, e.candidates, e.answers) {
		e.report(leaseNotObeyed, survey.Fit, f.Remedy, "%s", f.Problem)
	}
	return "", nil
}

// findings runs the checks that the webhook runs at apply. It also sees the Services, and the
// warnings about Pods, which only a controller received.
func (e *examination) findings(ctx context.Context) (fit string, err error) {
	facts := review.Cluster{Minor: e.Minor(ctx), Services: e.services}
	roleLabels := map[string]string{} // by workload
	for _, c := range e.candidates {
		roleLabels[c.Workload] = c.RoleLabel()
	}
	for _, w := range e.workloads {
		if wantsSidecar(w.Own) && !wantsSidecar(&w.Template) {
			e.report(sidecarMissing, survey.Warning, fmt.Sprintf("move the annotation to %s.metadata.annotations", w.Path),
				"%s has podlease.io/mode or podlease.io/inject itself, and no Pod with the sidecar", w.ID())
			continue
		}
		facts.RoleLabel = cmp.Or(roleLabels[w.ID()], e.roleLabels[len(e.roleLabels)-1])
		e.review(w, facts)
	}
	for i, c := range e.candidates {
		if i == 0 || e.candidates[i-1].Lock != c.Lock {
			status, _ := podview.ReadStatus(c.Annotations)
			lock := podplan.UnstableLockName(status.UnstableName)
			e.addFindings("Pod "+c.ID(), append(lock, injection.MeshFindings(c.Pod, e.services...)...))
		}
	}
	return "", nil
}

// review reports the findings of a workload, and the other warnings of a trial injection. Most users
// cannot read the controller's settings, so the trial allows all that an installation can allow.
func (e *examination) review(w cluster.Workload, facts review.Cluster) {
	subject, findings := w.Kind+" "+w.ID(), w.Findings(facts)
	e.addFindings(subject, findings)
	findings = append(findings, w.Unobeyed(review.Cluster{})...)            // e.unobeyed knows more than the trial
	trial := review.Cluster{RoleLabel: facts.RoleLabel, Minor: facts.Minor} // the findings above cover the Services
	meta := podsettings.Metadata{Annotations: w.Template.Annotations, Labels: w.Template.Labels}
	typos := podsettings.Unknown(meta, trial.Installation())
	for _, text := range review.CheckOffline(w.Workload, trial).Warnings {
		c := survey.Check{
			Name: workloadWarning, Verdict: survey.Fit, Found: subject + ": " + text, Docs: runbook + workloadWarning,
		}
		if slices.Contains(typos, text) {
			c.Verdict = survey.Warning
		}
		if !slices.ContainsFunc(findings, func(f podplan.Finding) bool { return f.String() == text }) {
			e.diagnosis.Add(c)
		}
	}
}

// tradeOffs are the findings that users may accept for good, so they do not change the exit code.
var tradeOffs = []podplan.FindingKind{
	podplan.WaitTimesOut, podplan.TrialGap, podplan.PortNotForwarded, podplan.MeshRedirect, podplan.MetricsForwarded,
	podplan.CapabilitiesLost, podplan.ReadinessIgnored,
	podplan.LongStop, podplan.SidecarCounts,
}

func (e *examination) addFindings(subject string, findings []podplan.Finding) {
	for _, f := range findings {
		verdict := survey.Warning
		if slices.Contains(tradeOffs, f.Kind) {
			verdict = survey.Fit
		}
		e.diagnosis.Add(survey.Check{
			Name: string(f.Kind), Verdict: verdict, Found: subject + ": " + f.Problem, Advice: f.Remedy,
			Docs: runbook + workloadWarning,
		})
	}
}
