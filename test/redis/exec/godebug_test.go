package exec_test

import (
	"slices"

	"github.com/podlease/podlease/internal/testkit/behaviour"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = DescribeTable("The command and its probe get", func(ctx SpecContext, carried, want string) {
	env := []string{"GODEBUG=netdns=go", "PODLEASE_APP_GODEBUG=" + carried}
	// The kubelet starts a probe with the container's environment.
	script := `printenv GODEBUG; GODEBUG=netdns=go "$0" exec probe --timeout=1m -- printenv GODEBUG`
	command := []string{"--", "sh", "-c", script, string(copied)}
	_, stdout, stderr, err := tool.Run(ctx, env, slices.Concat([]string{"exec"}, contend("me", nodes(1)), command)...)
	Expect(err).NotTo(HaveOccurred())
	Expect(stdout).To(Equal(want+"\n"+want+"\n"), stderr)
},
	Entry("a GODEBUG that would end podlease exec", "fips140=auto", "fips140=auto", SpecTimeout(behaviour.Timeout)),
	Entry("the container's GODEBUG by default", "", "netdns=go", SpecTimeout(behaviour.Timeout)),
)
