package interop_test

import (
	"context"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A user's test on miniredis", func() {
	// do runs a function under a lock on a new server.
	do := func(ctx context.Context, limit time.Duration, opt redlock.Options) error {
		client := redis.NewClient(&redis.Options{Addr: miniredis.RunT(GinkgoT()).Addr()})
		defer client.Close()
		locker, err := redislock.OpenClients([]*redis.Client{client}, opt)
		Expect(err).NotTo(HaveOccurred())
		defer locker.Close()
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return locker.Do(ctx, "job", func(context.Context, *redlock.Lease) error { return nil })
	}

	It("learns from the error which option it needs", func(ctx SpecContext) {
		Eventually(ctx, func() error { return do(ctx, 2*time.Second, redlock.Options{}) }).Should(And(
			MatchError(context.DeadlineExceeded), MatchError(ContainSubstring("set Options.Quarantine to redislock.Off"))))
		Expect(do(ctx, time.Minute, redlock.Options{Quarantine: redislock.Off})).To(Succeed())
	}, SpecTimeout(2*time.Minute))
})
