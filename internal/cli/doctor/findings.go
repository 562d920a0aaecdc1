package doctor

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
)

// findings reports the findings of package advice for the workloads and their Pods. It makes the
// same checks as the webhook does when a user applies a workload, but sees more of the cluster.
func (e *examination) findings(ctx context.Context) (success string, err error) {
	var facts advice.Cluster
	if len(e.members) > 0 || slices.ContainsFunc(e.workloads, advice.Workload.WantsSidecar) {
		facts = advice.ClusterOf(e.Surroundings(ctx, e.namespace, e.skip))
		facts.ServicesError = e.unread // a UDP port needs a Service, so it matters whether none exists or none was read
	}
	facts.Minor = e.Minor(ctx)
	facts.Workloads = e.workloads
	facts.Installed = e.installed.settings()

	services := groupBy(e.services, (*corev1.Service).GetNamespace)
	members := groupBy(e.members, func(m cluster.Member) string { return m.Namespace })
	reported := map[string][]advice.Finding{} // by namespace
	for _, w := range e.workloads {
		// A template with a mode has declined the sidecar, so moving the annotation would not help.
		onlyOutsideTemplate := podplan.WantsSidecar(w.Object) && !w.WantsSidecar() && w.Mode == ""
		if onlyOutsideTemplate {
			e.report(sidecarMissing, diagnosis.Warning, fmt.Sprintf("move the annotation to %s.metadata.annotations", w.Path),
				"%s has podlease.io/mode or podlease.io/inject itself, and no Pod with the sidecar", w.ID())
			continue
		}
		facts.Services = services[w.Namespace]
		reported[w.Namespace] = append(reported[w.Namespace], e.review(w, members[w.Namespace], facts)...)
	}

	for i, c := range e.members {
		if i > 0 && e.members[i-1].Lock == c.Lock {
			continue
		}
		facts.RoleLabel, facts.Services = c.RoleLabel(), services[c.Namespace]
		for _, f := range advice.CheckPod(c.Pod, facts) {
			if !slices.ContainsFunc(reported[c.Namespace], f.Equal) {
				e.addFinding("Pod "+c.ID(), f, false)
			}
		}
	}
	return "", nil
}

// review reports the findings of a workload, and returns them.
func (e *examination) review(w advice.Workload, members []cluster.Member, facts advice.Cluster) []advice.Finding {
	facts.RoleLabel = e.roleLabels[len(e.roleLabels)-1]
	var pods []cluster.Member
	for _, c := range members {
		if w.Owns(c.Workload) {
			facts.RoleLabel = c.RoleLabel()
			pods = append(pods, c)
		}
	}
	findings := advice.CheckOffline(w, facts, advice.Doctor).Findings
	for _, f := range findings {
		if f.Kind == podplan.PeerPortClosed && len(pods) > 0 { // peerPorts knows more about them, such as their addresses
			continue
		}
		// Most users cannot read the installation's times, with which the workload's own may be right.
		if f.Severity == advice.Refusal && facts.Installed == nil && w.SetsTimes() {
			f.Severity = advice.Suspicion
		}
		lacksPods := len(pods) < int(w.WantedPods) || w.Failure != ""
		confirmed := f.Severity == advice.Suspicion && lacksPods &&
			e.lasts(problem(f.Kind), w.ID(), all(pods, cluster.Member.IsOverdue))
		e.addFinding(w.Kind+" "+w.ID(), f, confirmed)
	}
	return findings
}

func (e *examination) addFinding(subject string, f advice.Finding, confirmedSuspicion bool) {
	verdict := diagnosis.Fit
	if f.Severity >= advice.Mistake || confirmedSuspicion {
		verdict = diagnosis.Warning
	}
	e.add(diagnosis.Check{
		Name: string(f.Kind), Verdict: verdict, Found: subject + ": " + f.Problem, Advice: f.Remedy(),
		Docs: problem(f.Section).docs(),
	})
}
