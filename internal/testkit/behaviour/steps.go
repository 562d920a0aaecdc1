package behaviour

import (
	"cmp"
	"context"
	"time"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// ExpectActive waits until a sidecar says that it is active.
func ExpectActive(ctx context.Context, sidecar *sidecartest.Sidecar) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		doc, err := sidecar.Leadership(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(doc.Active).To(BeTrue(), doc.Reason)
	}).WithContext(ctx).Should(Succeed())
}

// ExpectRenewal waits until a holder extends its key on each server. A long lease stays valid
// without renewals, so an active holder does not prove that they work.
func ExpectRenewal(ctx context.Context, servers []*redistest.Server, key string) {
	GinkgoHelper()
	previous := map[*redistest.Server]time.Duration{}
	renewed := map[string]bool{}
	Eventually(func(g Gomega) {
		for _, server := range servers {
			left, err := server.Client().PTTL(ctx, key).Result()
			g.Expect(err).NotTo(HaveOccurred())
			if previous[server] > 0 && left > previous[server] {
				renewed[server.Addr()] = true
			}
			previous[server] = left
		}
		g.Expect(renewed).To(HaveLen(len(servers)), "servers with a renewal of %s", key)
	}).WithContext(ctx).WithTimeout(Timeout).WithPolling(50 * time.Millisecond).Should(Succeed())
}

// NewLocker returns a Locker on the given servers that runs in the test's process. The spec closes
// it.
func NewLocker(servers []*redistest.Server, nodeTimeout time.Duration, opt redlock.Options) *redlock.Locker {
	GinkgoHelper()
	nodes := make([]redlock.Node, len(servers))
	for i, s := range servers {
		node, err := redisnode.New(redisnode.Config{Address: s.URL(), NodeTimeout: nodeTimeout})
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(node.Close)
		nodes[i] = node
	}
	opt.Quarantine = cmp.Or(opt.Quarantine, redlock.Off)
	opt.StopBudget = cmp.Or(opt.StopBudget, redlock.Off)
	opt.KeyPrefix = cmp.Or(opt.KeyPrefix, redlock.NoPrefix)
	locker, err := redlock.New(nodes, opt)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(locker.Close)
	return locker
}
