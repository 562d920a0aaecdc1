package advice

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// SyncedBy names the program that keeps an object as a Git repository has it. It is empty if there is none.
func SyncedBy(o metav1.Object) string {
	switch {
	case o.GetAnnotations()["argocd.argoproj.io/tracking-id"]+o.GetLabels()["argocd.argoproj.io/instance"] != "":
		return "Argo CD"
	case o.GetLabels()[FluxLabel]+o.GetLabels()["helm.toolkit.fluxcd.io/name"] != "":
		return "Flux"
	}
	return ""
}
