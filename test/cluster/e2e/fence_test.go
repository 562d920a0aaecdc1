package e2e_test

import (
	"context"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/netns"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// Without these rules, the machine's default route would take such a connection to other networks.
var _ = DescribeTable("The test cluster rejects a connection to an unused Service address", smoke, ownCluster,
	func(ctx context.Context, node, chain, rule string) {
		cluster.skipUnlessOwn()
		const unused = "10.96.255.254"
		Expect(kubectl(ctx, "get", "services", "--all-namespaces", "--output=jsonpath={..clusterIP}")).
			NotTo(ContainSubstring(unused))
		network := ""
		if node != "" {
			network = cluster.network(node)
		}
		before := rejected(ctx, chain, rule)
		quickly, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		Expect(netns.Dialer(network, unused+":80")(quickly)).Error().To(MatchError(syscall.ECONNREFUSED))
		Expect(rejected(ctx, chain, rule)).To(BeNumerically(">", before), "something else has refused the connection")
	},
	Entry("from this machine", "", "OUTPUT", `-d 10\.96\.0\.0/16`, SpecTimeout(timeout)),
	Entry("from a node", "node1", "FORWARD", `-i podlease\d+ ! -o podlease\+`, SpecTimeout(timeout)),
)

// rejected returns the number of packets that rules have rejected. It fails if no rule matches, so
// that the spec sends nothing without them.
func rejected(ctx context.Context, chain, rule string) (packets int) {
	GinkgoHelper()
	rules := command(ctx, "iptables", "--wait", "--list-rules", chain, "--verbose")
	matches := regexp.MustCompile(rule+` .*-c (\d+) \d+ -j REJECT`).FindAllStringSubmatch(rules, -1)
	Expect(matches).NotTo(BeEmpty(), "the chain lacks the rule:\n%s", rules)
	for _, match := range matches {
		n, err := strconv.Atoi(match[1])
		Expect(err).NotTo(HaveOccurred())
		packets += n
	}
	return packets
}
