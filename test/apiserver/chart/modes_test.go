package chart_test

import (
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/testkit/release"

	. "github.com/onsi/gomega"
)

// withMode sets the mode worker.
func withMode(pod *corev1.Pod) *corev1.Pod {
	pod.Annotations[annotations.Mode] = annotations.ModeWorker
	return pod
}

// injected returns the Pod as the webhook leaves it.
func (i installation) injected(pod *corev1.Pod) *corev1.Pod {
	pod.Spec.ServiceAccountName, pod.Spec.Containers[0].Command = "default", []string{"/app"}
	result := injection.Inject(pod, podplan.Request{Namespace: pod.Namespace}, injection.Settings{
		Image:   "sidecar",
		Quorums: map[string]injection.QuorumSettings{"default": {Nodes: []string{"redis"}}},
	})
	i.Expect(result.Refusal).NotTo(HaveOccurred())
	return result.Pod
}

// guardsModes expects the policy podlease-mode, and no webhook.
func (i installation) guardsModes() {
	i.t.Helper()
	ignored := withMode(i.injected(podWith("true", ""))) // as by a webhook that knows no modes
	applied, removed := i.injected(withMode(podWith("", ""))), i.injected(withMode(podWith("", "")))
	removed.Spec.InitContainers = nil // as by another injector
	i.refuses(withMode(podWith("", "")), ignored, removed)
	i.admits(applied, withMode(podWith("false", "")), withMode(podWith("", "false")), i.injected(podWith("true", "")))
}

// followAdvice runs the command with which a refusal ends.
func (i installation) followAdvice(refused *corev1.Pod) {
	_, advice, _ := strings.Cut(i.create(refused).Error(), `"kubectl `)
	i.kubectl(strings.Fields(strings.TrimSuffix(advice, `"`))...)
	i.admits(refused)
}

// In this upgrade, Helm changes the parent's workloads while the old webhook still answers.
func guardsModesOfParent(i installation) {
	i.installReleased(release.Last(), "--set=webhook.failurePolicy=Ignore") // no Pod runs, so no webhook answers
	// A chart whose webhook knows no modes lacks this policy.
	i.kubectl("delete", "validatingadmissionpolicy,validatingadmissionpolicybinding", "podlease-mode")
	parent := parentChart(i.t)
	put(i.t, filepath.Join(parent, "templates", "pod.yaml"), `apiVersion: v1
kind: Pod
metadata: {name: early, namespace: default, annotations: {podlease.io/mode: worker}}
spec: {containers: [{name: app, image: app}]}`)
	i.Expect(i.tryInstall(parent, "--reset-values")).To(MatchError(ContainSubstring("installing.podlease.io")))
	i.admits(i.injected(podWith("true", "")), i.injected(withMode(podWith("", ""))))
	i.Expect(i.create(withMode(i.injected(podWith("true", ""))))).
		To(MatchError(ContainSubstring("installing.podlease.io")))
	i.kubectl("delete", "validatingwebhookconfiguration", "podlease-installing")
}
