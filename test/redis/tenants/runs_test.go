package tenants_test

import (
	"context"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// runOnce starts the same scheduled run each time, and returns its fencing token if it has run.
func (t *tenant) runOnce(ctx context.Context, env []string, flags ...string) string {
	GinkgoHelper()
	code, stdout, stderr, err := tool.Run(ctx, env, slices.Concat([]string{
		"exec", "--lock=" + t.lock("report"), "--run-id=monday", "--quarantine=0s",
		"--redis=" + strings.Join(redistest.URLs(t.quorum.servers), ","),
	}, t.flags(), flags, []string{"--", "printenv", "PODLEASE_FENCING_TOKEN"})...)
	Expect(err).NotTo(HaveOccurred())
	Expect(code).To(BeZero(), stderr)
	return strings.TrimSpace(stdout)
}

var _ = It("Nodes with persistence keep counters and records of runs in a restart", func(ctx SpecContext) {
	asInTheChart := redistest.WithConfig("appendonly yes", "appendfsync always", "aof-use-rdb-preamble no")
	q := startQuorum(ctx, &quorum{locks: private}, asInTheChart)
	shop := q.tenant(ctx, "shop")
	Expect(q.mount(ctx)).To(Succeed())
	token := shop.runOnce(ctx, nil)
	Expect(token).NotTo(BeEmpty())

	var counters []string
	for _, s := range q.servers {
		s.Kill()
		s.Restart(false)
		counters = append(counters, s.Client().Get(ctx, q.locks.Prefix+shop.lock("report")+":fence").Val())
		for _, password := range []string{"", "any"} {
			stranger := clientAs(s, func() (string, string) { return "default", password })
			Expect(stranger.Set(ctx, "key", "value", 0).Err()).To(MatchError(MatchRegexp("NOAUTH|WRONGPASS")))
		}
	}
	Expect(shop.runOnce(ctx, nil)).To(BeEmpty(), "a finished run has repeated")
	Expect(counters).To(ContainElement(token))
}, SpecTimeout(behaviour.Timeout))

var _ = It("The tool and the sidecar use TLS with GODEBUG=fips140=only", func(ctx SpecContext) {
	ca := redistest.NewCA(GinkgoTB())
	q := startQuorum(ctx, &quorum{locks: private, ca: ca}, redistest.WithTLS(ca))
	shop := q.tenant(ctx, "shop")
	strict, trust := []string{"GODEBUG=fips140=only"}, "--tls-ca-file="+ca.File
	Expect(shop.runOnce(ctx, strict, trust)).NotTo(BeEmpty())
	behaviour.ExpectActive(ctx, sidecarProgram.Start(GinkgoTB(), sidecartest.Options{
		Name: "shop", Lock: shop.lock("orders"), Redis: redistest.URLs(q.servers),
		Args: append(shop.flags(), trust), Env: strict,
	}))
}, SpecTimeout(behaviour.Timeout))
