package exec_test

import (
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/stored"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("repeats no run that an earlier commit has recorded", func(ctx SpecContext) {
	node := nodes(1)[0]
	stored.Restore(GinkgoTB(), node.Client(), stored.Keys(GinkgoTB(), "94a6fc4/redis-run.json")...)
	for run, want := range map[string]string{"monday": "", "tuesday": "worked\n"} {
		code, stdout, stderr, err := tool.Run(ctx, nil, "exec", "--lock=shop/report", "--redis="+node.URL(),
			"--quarantine=0s", "--run-id="+run, "--", "echo", "worked")
		Expect(code, err).To(BeZero(), stderr)
		Expect(stdout).To(Equal(want), run)
	}
}, SpecTimeout(behaviour.Timeout))
