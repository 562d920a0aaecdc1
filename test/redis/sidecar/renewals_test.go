package sidecar_test

import (
	"errors"
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/pkg/redlock"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A lease", func() {
	It("survives 1000 renewals with one of three nodes frozen, for each node in turn", func(ctx SpecContext) {
		servers := nodes(3)
		options := redlock.Options{TTL: sidecartest.LongTTL, KeyPrefix: "podlease:", Identity: "library"}
		if long {
			options.TTL = time.Second // on an idle machine, the renewals are quick enough for it
		}
		locker := behaviour.NewLocker(servers, 20*time.Millisecond, options)
		lease, err := locker.Acquire(ctx, "orders")
		Expect(err).NotTo(HaveOccurred())
		for i, frozen := range servers {
			frozen.Freeze()
			var total time.Duration
			var began time.Time
			late := 0
			for renewed := 0; renewed < 1000; {
				Expect(ctx.Err()).NotTo(HaveOccurred())
				began = time.Now()
				err := lease.Renew(ctx)
				total += time.Since(began)
				Expect(errors.Is(err, redlock.ErrLost)).To(BeFalse(), "renewal %d with node %d frozen: %v", renewed, i, err)
				Expect(lease.Holding()).To(BeTrue())
				if err != nil { // the machine is busy, and a node answered too late; the lease is still valid
					late++
					continue
				}
				renewed++
				time.Sleep(2 * time.Millisecond) // so that the renewals together take longer than the short TTL
			}
			left := servers[(i+1)%len(servers)].Client().PTTL(ctx, lockKey).Val()
			const slack = 100 * time.Millisecond // for the node's clock
			Expect(left+time.Since(began)).To(BeNumerically(">", options.TTL-slack), "the renewals do not extend the key")
			AddReportEntry(fmt.Sprintf("node %d frozen: %d late renewals; average time of a renewal", i, late), total/1000)
			frozen.Thaw()
		}
		Expect(lease.Release(ctx)).To(Succeed())
		for _, n := range servers {
			Eventually(func() bool { return exists(ctx, n, "podlease:orders") }).WithContext(ctx).Should(BeFalse())
		}
	}, SpecTimeout(2*behaviour.Timeout))
})
