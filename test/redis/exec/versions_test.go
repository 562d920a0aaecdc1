package exec_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/testkit/behaviour"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// The leases outlast these specs, so only a release lets the next command start.
var _ = Describe("A Pod whose two programs cannot work together", func() {
	DescribeTable("runs no command if podlease exec asks for no permit",
		func(ctx SpecContext, flags ...string) {
			dir, redis := newLockDir(), nodes(1)
			first := sidecar("first", redis, append(flags, shortBudget)...)
			old := dir.start("old", sleeps, followThrough(first, func(r *http.Request) bool {
				r.Header.Del(sidecarclient.StartHeader)
				return true
			})...)
			Eventually(old.Output).WithContext(ctx).Should(ContainSubstring("this podlease exec is too old"))
			Consistently(old.readLog, "300ms").Should(BeEmpty())
		},
		Entry("with --require-command", "--require-command", SpecTimeout(behaviour.Timeout)),
		Entry("without it", SpecTimeout(behaviour.Timeout)),
	)

	It("runs no command, and hands over, if the sidecar names no control address", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(1)
		first := sidecar("first", redis, "--require-command", shortBudget)
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: first.Addr})
		proxy.ModifyResponse = func(r *http.Response) error {
			r.Header.Del(sidecarclient.ControlHeader)
			return nil
		}
		oldSidecar := httptest.NewServer(proxy)
		DeferCleanup(oldSidecar.Close)

		c := dir.start("job", sleeps, "--sidecar="+oldSidecar.URL, "--sidecar-control=http://"+first.Control)
		c.expectExitCode(ctx, 1)
		Expect(c.Output()).To(ContainSubstring("update the sidecar's image"))
		Expect(c.readLog()).To(BeEmpty())
		dir.start("next", sleeps, contend("next", redis)...).expectReady(ctx)
	}, SpecTimeout(behaviour.Timeout))
})
