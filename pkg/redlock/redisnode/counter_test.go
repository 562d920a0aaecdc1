package redisnode_test

import (
	"context"
	"time"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = DescribeTable("a fencing counter that expires", func(ctx context.Context, fresh bool) {
	server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "secret", redistest.MinimalRights))
	node := open(redisnode.Config{Address: server.Addr(), Credentials: credentials("lease", "secret")})
	clock := func(ahead time.Duration) uint64 { return uint64(time.Now().Add(ahead).UnixMicro()) }
	left := func() time.Duration { return server.Client().PTTL(ctx, keys.Fence).Val() }
	term := func(proposal uint64, life time.Duration) uint64 {
		ask(node, release("a"))
		return ask(node, take("a", func(r *redlock.Request) { r.Fence, r.FenceLife, r.Fresh = proposal, life, fresh })).Fence
	}

	By("starting above every counter that may have expired")
	earliest := clock(-time.Hour)
	Expect(term(5, time.Hour)).To(BeNumerically(">", earliest))
	Expect(left()).To(BeNumerically("~", time.Hour, time.Minute))

	By("living until the clock has passed its value")
	ahead := clock(5 * time.Hour)
	Expect(term(ahead, time.Hour)).To(Equal(ahead))
	Expect(term(5, time.Hour)).To(Equal(ahead + 1))
	Expect(left()).To(BeNumerically("~", 6*time.Hour, time.Minute))

	By("living on with each renewal")
	Expect(server.Client().Expire(ctx, keys.Fence, time.Hour).Err()).To(Succeed())
	ask(node, take("a", fence(ahead+1), func(r *redlock.Request) { r.FenceLife = time.Hour }))
	Expect(left()).To(BeNumerically("~", 6*time.Hour, time.Minute))

	By("staying for ever once the option is off")
	Expect(term(ahead+9, 0)).To(Equal(ahead + 9))
	Expect(left()).To(BeEquivalentTo(-1))
}, Entry("with lock.lua", false), Entry("with claim.lua", true))
