package gitops_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// healthOf asks Argo CD for the health of an object, with these settings in argocd-cm.
func healthOf(ctx context.Context, object, settings string) string {
	GinkgoHelper()
	folder := GinkgoT().TempDir()
	objectFile, settingsFile := filepath.Join(folder, "object.yaml"), filepath.Join(folder, "argocd-cm.yaml")
	Expect(os.WriteFile(objectFile, []byte(object), 0o600)).To(Succeed())
	Expect(os.WriteFile(settingsFile, []byte("metadata: {name: argocd-cm}\n"+settings), 0o600)).To(Succeed())
	out := run(ctx, "nsenter", "--net="+node, "argocd", "admin", "settings", "resource-overrides", "health", objectFile,
		"--argocd-cm-path", settingsFile)
	Expect(out).To(ContainSubstring("STATUS: "))
	return regexp.MustCompile(`STATUS: (\w*)`).FindStringSubmatch(out)[1]
}

// The health check replaces Argo CD's own for all workloads, so it must agree with that for the others.
var _ = DescribeTable("The documented health check", Label("health"),
	func(ctx context.Context, kind, spec, status, ifGated string) {
		object := func(metadata string) string {
			return fmt.Sprintf("apiVersion: apps/v1\nkind: %s\nmetadata: {name: a, generation: 2}\n"+
				"spec: {template: {metadata: {%s}}, %s}\nstatus: {%s}", kind, metadata, spec, status)
		}
		check := documented("platforms.md", "Readiness-gated workloads")[0]
		Expect(healthOf(ctx, object("labels: {app: a}"), check)).To(Equal(healthOf(ctx, object("labels: {app: a}"), "")))
		Expect(healthOf(ctx, object("annotations: {podlease.io/readiness: gate}"), check)).To(Equal(ifGated))
	},
	Entry("a new Deployment", "Deployment", "replicas: 2", "", "Progressing"),
	Entry("a Deployment without Pods", "Deployment", "replicas: 0", "observedGeneration: 2", "Healthy"),
	Entry("a paused Deployment", "Deployment", "replicas: 2, paused: true", updated, "Suspended"),
	Entry("a Deployment without an available Pod", "Deployment", "replicas: 2", updated, "Progressing"),
	Entry("a Deployment with one available Pod", "Deployment", "replicas: 2", updated+oneReady, "Healthy"),
	Entry("a Deployment with all Pods available", "Deployment", "replicas: 2", updated+allReady, "Healthy"),
	Entry("a change that Kubernetes has not seen", "Deployment", "replicas: 2",
		"observedGeneration: 1, replicas: 2, updatedReplicas: 2"+allReady+late, "Progressing"),
	Entry("a Deployment with an old Pod left", "Deployment", "replicas: 2",
		"observedGeneration: 2, replicas: 3, updatedReplicas: 2"+allReady, "Progressing"),
	Entry("one available Pod after the deadline", "Deployment", "replicas: 2", updated+oneReady+late, "Healthy"),
	Entry("no available Pod after the deadline", "Deployment", "replicas: 2", updated+late, "Degraded"),
	Entry("an old Pod after the deadline", "Deployment", "replicas: 2", halfUpdated+oneReady+late, "Degraded"),
	Entry("a StatefulSet without a Ready Pod", "StatefulSet", partition(0), updated, "Progressing"),
	Entry("a StatefulSet with one Ready Pod", "StatefulSet", partition(0), updated+oneReady, "Healthy"),
	Entry("a StatefulSet with an old Pod", "StatefulSet", partition(0), halfUpdated+allReady, "Progressing"),
	Entry("a StatefulSet that is updated to its partition", "StatefulSet", partition(1), halfUpdated+allReady, "Healthy"),
	Entry("a StatefulSet that users update", "StatefulSet", "replicas: 2, updateStrategy: {type: OnDelete}",
		halfUpdated+allReady, "Healthy"),
)

// Parts of the status of a workload with two replicas.
const (
	updated     = "observedGeneration: 2, replicas: 2, updatedReplicas: 2"
	halfUpdated = "observedGeneration: 2, replicas: 2, updatedReplicas: 1"
	oneReady    = ", readyReplicas: 1, availableReplicas: 1"
	allReady    = ", readyReplicas: 2, availableReplicas: 2"
	late        = ", conditions: [{type: Progressing, status: 'False', reason: ProgressDeadlineExceeded}]"
)

func partition(n int) string {
	return fmt.Sprintf("replicas: 2, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: %d}}", n)
}
