package e2e_test

import (
	"time"

	. "github.com/onsi/gomega"
)

// applyServer applies a version of nginx with mode: server. Its Service selects all Pods.
func (a *app) applyServer(version string, patches ...string) {
	a.apply(nginxManifest, append(patches, annotation("mode: server"),
		"template: {metadata: {labels: {version: "+version+"}}}", container("readinessProbe: {timeoutSeconds: 5}"))...)
	a.selectPods("app=nginx")
}

// servedBy waits until a Pod of a version answers all clients, and returns it.
func (a *app) servedBy(version string) (pod string) {
	a.Eventually(func() (string, error) {
		pod = a.server()
		return a.try("kubectl", "get", "pod", pod, "--output=jsonpath={.metadata.labels.version}")
	}).Should(Equal(version), "the version that answers")
	return pod
}

// failTrial applies a broken version, and waits until it has failed its trial.
func (a *app) failTrial(patches ...string) {
	a.applyServer("broken", append(patches, container("command: [sh, -c, 'exit 1']"))...)
	a.Eventually(func() string {
		return a.kubectl("get", "events", "--field-selector=reason=CommandFailed", "--output=name")
	}).ShouldNot(BeEmpty(), "the broken version has failed no trial")
}

func replacesRelabelledPod(a *app) {
	a.applyServer("first")
	a.rolledOut()
	a.visit("/")
	examined := a.server()
	a.kubectl("label", "pod", examined, "app=examine", "--overwrite")

	a.applyServer("fixed")
	a.rolledOut()
	a.servedBy("fixed")
	a.expectStrayNote(examined)

	a.failTrial()
	a.servedBy("fixed")
	out, err := a.try("kubectl", "rollout", "status", "deployment/nginx", "--timeout=5s")
	a.Expect(err).To(HaveOccurred(), out)
}

func keepsReplacementOfOnlyPod(a *app) {
	a.applyServer("first", oneReplica)
	a.rolledOut()
	a.visit("/")
	examined := a.server()
	a.kubectl("label", "pod", examined, "app=examine", "--overwrite")
	a.Eventually(func() string {
		return a.kubectl("get", "pods", "--selector=app=nginx",
			`--output=jsonpath={.items[*].status.conditions[?(@.type=="podlease.io/command-works")].reason}`)
	}).ShouldNot(BeEmpty(), "the controller has seen no replacement")

	a.failTrial(oneReplica)
	a.servedBy("first")
	a.kubectl("delete", "pod", examined)
	a.Expect(a.servedBy("first")).NotTo(Equal(examined))
}

func replacesOrphanedReplicaSet(a *app) {
	for _, version := range []string{"first", "second"} { // the next Deployment counts its revisions from 1
		a.applyServer(version, oneReplica)
		a.rolledOut()
	}
	a.visit("/")
	orphan := a.servedBy("second")

	a.kubectl("delete", "deployment", "nginx", "--cascade=orphan")
	a.applyServer("third", "selector: {matchLabels: {version: third}}")
	a.rolledOut()
	holder := a.servedBy("third")
	a.expectStrayNote(orphan)

	got := a.visitDuring("deletion", func() {
		a.deleteHolder(holder)
		a.wait(5 * time.Second)
	})
	a.Expect(got.servers).NotTo(ContainElement(orphan))
}

func (a *app) expectStrayNote(pod string) {
	out, _ := a.try(podleaseTool, "doctor") // other findings may change the exit code
	a.Expect(out).To(MatchRegexp(`no\s+workload\s+owns:\s+` + pod))
}
