package sidebyside_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

// podFields returns a field of each Pod of the workload that is not being deleted.
func (s *side) podFields(field string, flags ...string) []string {
	return strings.Fields(s.kubectl(slices.Concat([]string{"get", "pods", s.workload.selector(), "--output=go-template=" +
		"{{range .items}}{{if not .metadata.deletionTimestamp}}{{" + field + "}} {{end}}{{end}}"}, flags)...))
}

// pods returns the names of the workload's Pods that are not being deleted.
func (s *side) pods() []string { return s.podFields(".metadata.name") }

// holder returns the name of the active Pod. In the control, that is the first Pod.
func (s *side) holder() string {
	if !s.withPodlease {
		return s.pods()[0]
	}
	var active []string
	s.Eventually(func() []string {
		active = s.podFields(".metadata.name", s.workload.selector()+",podlease.io/role=active")
		return active
	}).WithTimeout(timeout).WithPolling(poll).Should(HaveLen(1))
	return active[0]
}

// rolledOut waits until the rollout is complete.
func (s *side) rolledOut() {
	s.kubectl("rollout", "status", s.workload.String(), fmt.Sprint("--timeout=", timeout))
}

// restart replaces all Pods in a rollout, and waits until the old ones are gone.
func restart(s *side) {
	s.kubectl("rollout", "restart", s.workload.String())
	s.replaced()
}

// replaced waits until the rollout is complete, and the old Pods are gone.
func (s *side) replaced() {
	s.rolledOut()
	s.Eventually(s.kubectl).WithArguments("get", "pods", "--output=jsonpath={..deletionTimestamp}").
		WithTimeout(timeout).WithPolling(2 * poll).Should(BeEmpty())
}

// rollOut returns an event that applies patches, and then waits until the rollout is complete. For a
// release that fails, it waits for the whole limit.
func rollOut(limit time.Duration, patches ...string) func(*side) {
	return func(s *side) {
		s.apply(patches...)
		if _, err := testcluster.Run(s.ctx, "", "kubectl", "--namespace", s.namespace, "rollout", "status",
			s.workload.String(), fmt.Sprint("--timeout=", limit)); err != nil {
			s.t.Log("the rollout is not complete after", limit)
		}
	}
}

// deleteHolder deletes the active Pod, and waits until it is gone and replaced.
func deleteHolder(s *side) {
	s.kubectl("delete", "pod", s.holder(), fmt.Sprint("--timeout=", timeout))
	s.rolledOut()
}

// evictHolder is like deleteHolder, but uses the eviction API, as kubectl drain does.
func evictHolder(s *side) {
	pod := s.holder()
	eviction := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod)
	_, err := testcluster.Run(s.ctx, eviction, "kubectl", "create", "--filename=-",
		"--raw=/api/v1/namespaces/"+s.namespace+"/pods/"+pod+"/eviction")
	s.Expect(err).NotTo(HaveOccurred())
	s.replaced()
}

// stepDown moves the role with the tool. Without podlease, an operator would delete the Pod.
func stepDown(s *side) {
	if !s.withPodlease {
		deleteHolder(s)
		return
	}
	s.run(s.cluster.tool, "step-down", s.workload.Metadata.Name, "--namespace", s.namespace)
}

// exec runs a command in the container app of a Pod.
func (s *side) exec(pod string, command ...string) string {
	return s.kubectl(slices.Concat([]string{"exec", pod, "--container=app", "--"}, command)...)
}

// once waits for the other side, and then calls do for both sides together.
func (s *side) once(do func()) {
	s.meet()
	if s.withPodlease {
		do()
	}
	s.meet()
}

// disconnect cuts a node off until the row ends, which looks like a dead machine. The row must run
// alone, and both sides must call disconnect.
func (s *side) disconnect(node string) {
	s.Expect(s.row.alone).To(BeTrue(), "a row that disconnects a node must run alone")
	s.Expect(node).NotTo(Equal(safeNode))
	s.once(func() {
		s.pair.t.Cleanup(func() { reconnect(s.pair.t, node) })
		s.run(clusterScript, "partition", node)
	})
}

// reconnect also works after a failure.
func reconnect(t *testing.T, node string) {
	i := installer{NewWithT(t), context.WithoutCancel(t.Context())}
	i.run(clusterScript, "heal", node)
	i.run("kubectl", "wait", "--for=condition=Ready", "node/"+node, fmt.Sprint("--timeout=", timeout))
}

// duringJob causes an event while the worker is busy with a job of this length.
func duringJob(length time.Duration, event func(*side)) func(*side) {
	return func(s *side) {
		order := filepath.Join(s.journal.Dir, "job")
		s.Expect(os.WriteFile(order+".new", fmt.Append(nil, length.Seconds()), 0o644)).To(Succeed())
		s.Expect(os.Rename(order+".new", order)).To(Succeed())
		s.jobBegins()
		event(s)
	}
}

const noRestart = "no container restarts"

// restarts is an outcome. It says whether the kubelet has restarted a container of the workload.
func restarts(s *side) string {
	counts := s.kubectl("get", "pods", s.workload.selector(), "--output=jsonpath={..restartCount}")
	if strings.Trim(counts, "0 ") != "" {
		return "a container restarts"
	}
	return noRestart
}
