package e2e_test

import (
	"context"
	"fmt"
	"os"

	"github.com/podlease/podlease/internal/testkit/netns"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// clusterScript is the path of test/cluster/cluster. It is empty if KUBECONFIG names another
// cluster.
type clusterScript string

// cluster controls the nodes of the cluster.
var cluster = clusterScript(os.Getenv("PODLEASE_E2E_CLUSTER"))

// isOwn reports whether the tests can disconnect, freeze and stop parts of the cluster.
func (s clusterScript) isOwn() bool { return s != "" }

// run runs the script and returns its output.
func (s clusterScript) run(ctx context.Context, args ...string) string {
	GinkgoHelper()
	return command(ctx, string(s), args...)
}

// network returns the network namespace of a node, or an empty text in another cluster.
func (s clusterScript) network(node string) string {
	if !s.isOwn() {
		return ""
	}
	return netns.OfNode(node)
}

// forgetUnanswered makes the client's kernel forget its unanswered connections to a Service. For two
// minutes, a connection from the same port would reach the Pod that an earlier spec has disconnected.
// They remain only if the client gave up, because its ARP entry of that node expired.
func (s clusterScript) forgetUnanswered(ctx context.Context, serviceIP string) {
	if !s.isOwn() {
		return
	}
	_, _ = testcluster.Run(ctx, "", string(s), "in", "client", // fails if there are none
		"conntrack", "-D", "-p", "tcp", "-d", serviceIP, "--state", "SYN_SENT")
}

// skipUnlessOwn skips the spec in another cluster.
func (s clusterScript) skipUnlessOwn() {
	if !s.isOwn() {
		Skip("this test disconnects or freezes nodes, which is not possible in the cluster of KUBECONFIG")
	}
}

func kubectl(ctx context.Context, args ...string) string {
	GinkgoHelper()
	return command(ctx, "kubectl", args...)
}

func command(ctx context.Context, name string, args ...string) string {
	GinkgoHelper()
	out, err := testcluster.Run(ctx, "", name, args...)
	Expect(err).NotTo(HaveOccurred())
	return out
}

// report adds a measured value to the spec's report.
func report(name, format string, args ...any) {
	AddReportEntry(name, fmt.Sprintf(format, args...), ReportEntryVisibilityAlways)
}
