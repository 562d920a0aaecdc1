package sidebyside_test

import (
	"strings"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

const (
	doomedNode = "node2"
	// leaveTime is how long podlease may leave the Pod of a dead machine in its Service.
	leaveTime = 12 * time.Second
)

// These rows cut off a machine right after its heartbeat, which is the worst moment.
var _ = add(
	row{
		name: "machine-standby", event: "a standby's machine dies; the control is one replica elsewhere",
		manifest: "spread.yaml", client: get("/").every(100 * time.Millisecond), nodes: 3, alone: true,
		controlPatches: []string{"replicas: 1", podSpec("nodeSelector: {kubernetes.io/hostname: " + safeNode + "}")},
		start:          holderOn(safeNode), do: machineDies,
		bound: bound{requests: 60, why: "a third of the requests goes to the dead Pod for up to 12 s"},
	},
	row{
		name: "machine-holder", event: "the holder's machine dies; the control has three replicas too",
		manifest: "spread.yaml", client: get("/").every(100 * time.Millisecond), nodes: 3, alone: true,
		start: holderOn(doomedNode), do: machineDies,
		bound: bound{idle: 10 * time.Second, why: "the lease must expire"},
	},
)

// holderOn returns a start that moves the role to the Pod on a node.
func holderOn(node string) func(*side) {
	return func(s *side) {
		s.rolledOut()
		if s.withPodlease {
			s.moveRoleTo(node)
		}
	}
}

func (s *side) moveRoleTo(node string) {
	if pod := s.podFields(".metadata.name", "--field-selector=spec.nodeName="+node)[0]; s.holder() != pod {
		s.Eventually(func() (string, error) { // the tool refuses until the standby's app listens
			return testcluster.Run(s.ctx, "", s.cluster.tool,
				"step-down", s.workload.Metadata.Name, "--namespace", s.namespace, "--to", pod)
		}).WithTimeout(timeout).WithPolling(poll).ShouldNot(BeEmpty())
		s.Expect(s.holder()).To(Equal(pod))
	}
}

// machineDies disconnects doomedNode, and waits until both Services have dropped its Pod.
func machineDies(s *side) {
	s.once(func() {
		heartbeat := func() string {
			return s.run("kubectl", "--namespace=kube-node-lease", "get", "lease/"+doomedNode,
				"--output=jsonpath={.spec.renewTime}")
		}
		s.Eventually(heartbeat).WithTimeout(timeout).WithPolling(poll / 5).ShouldNot(Equal(heartbeat()))
	})
	s.disconnect(doomedNode)
	died := boottime.Now()
	s.Eventually(func() []string {
		return strings.Fields(s.kubectl("get", "endpointslices",
			"--output=jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].nodeName}"))
	}).WithTimeout(timeout).WithPolling(poll / 4).ShouldNot(ContainElement(doomedNode))
	took := boottime.Now() - died
	s.t.Log("the Service has no Pod on the dead machine after", seconds(took))
	if s.withPodlease {
		s.Expect(took).To(BeNumerically("<", leaveTime+jitter))
	}
	s.meet()
}
