package adopt

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// warnAboutHookAccount finds a ServiceAccount that an upgrade deletes and creates again. The API server
// then refuses the tokens of the running Pods.
func (p *planner) warnAboutHookAccount() {
	if hookOf(p.Workload) != "" { // the upgrade replaces these Pods together with their account
		return
	}
	name := AccountOf(p.today.Template.Spec)
	for _, account := range all[*corev1.ServiceAccount](p.Beside) {
		if tool := hookOf(account); tool != "" && account.Name == name {
			p.warn("ServiceAccount %s is a hook of %s, so an upgrade may replace it, and running sidecars then cannot "+
				"write their role labels: give the hook a separate account, and these Pods one that is no hook", name, tool)
			return
		}
	}
}

// AccountOf returns the name of a Pod's ServiceAccount, which [Decide] looks for in Facts.Beside.
func AccountOf(spec corev1.PodSpec) string {
	return cmp.Or(spec.ServiceAccountName, spec.DeprecatedServiceAccount, "default")
}

// hookOf names the tool that treats an object as a hook, or returns an empty string.
func hookOf(o metav1.Object) string {
	switch phase := o.GetAnnotations()["argocd.argoproj.io/hook"]; {
	case o.GetAnnotations()["helm.sh/hook"] != "":
		return "Helm"
	case phase != "" && phase != "Skip":
		return "Argo CD"
	}
	return ""
}
