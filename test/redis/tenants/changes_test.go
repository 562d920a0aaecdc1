package tenants_test

import (
	"context"
	"os"
	"path/filepath"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func writeFile(path string, content []byte) {
	GinkgoHelper()
	Expect(os.WriteFile(path, content, 0o600)).To(Succeed())
}

// rotate starts a rotation, as docs/redis.md describes it.
func (q *quorum) rotate(ctx context.Context) {
	GinkgoHelper()
	secret, err := q.secret(ctx, "redis")
	Expect(err).NotTo(HaveOccurred())
	secret.Data["previous-key"] = secret.Data["key"]
	delete(secret.Data, "key")
	Expect(q.secrets.Update(ctx, secret)).To(Succeed())
}

// disconnect closes all connections of a tenant, so that its sidecars log in again.
func (t *tenant) disconnect(ctx context.Context) {
	GinkgoHelper()
	for _, s := range t.quorum.servers {
		Expect(s.Client().Do(ctx, "client", "kill", "user", "ns."+t.namespace).Err()).NotTo(HaveOccurred())
	}
}

// canLogIn returns a function that logs in at a node with the mounted credentials.
func (t *tenant) canLogIn(s *redistest.Server) func(context.Context) error {
	return func(ctx context.Context) error {
		options := s.AdminOptions()
		options.Username, options.Password = t.mounted()
		options.MaxRetries = -1
		c := redis.NewClient(options)
		defer c.Close()
		return c.Ping(ctx).Err()
	}
}

var _ = Describe("A holder keeps its term", func() {
	It("while the passwords rotate", func(ctx SpecContext) {
		q := newQuorum(ctx, private)
		shop := q.tenant(ctx, "shop")
		s := shop.holder(ctx, shop.lock("orders"))
		before := term(ctx, s)
		_, old := shop.mounted()
		subscribed := shop.client(q.servers[0]).Subscribe(ctx, "podlease:shop/x")
		_, err := subscribed.Receive(ctx)
		Expect(err).NotTo(HaveOccurred())

		q.rotate(ctx)
		Eventually(func() (string, error) {
			data, err := q.users.Credentials("shop")
			return string(data["password"]), err
		}).ShouldNot(Equal(old))
		Expect(shop.client(q.servers[0]).Publish(ctx, "podlease:shop/x", "x").Val()).
			To(BeEquivalentTo(1), "the new password has disconnected a client")
		shop.disconnect(ctx) // the kubelet has not updated the files yet
		behaviour.ExpectRenewal(ctx, q.servers, "podlease:shop/orders")

		q.startController(0)
		Eventually(func() (map[string][]byte, error) {
			secret, err := q.secret(ctx, "redis")
			return secret.Data, err
		}).ShouldNot(HaveKey("previous-key"))
		Eventually(shop.canLogIn(q.servers[0])).WithContext(ctx).ShouldNot(Succeed(), "the old password")
		Eventually(shop.mount).Should(Succeed())
		Eventually(shop.canLogIn(q.servers[0])).WithContext(ctx).Should(Succeed(), "the new password")
		shop.disconnect(ctx)
		behaviour.ExpectRenewal(ctx, q.servers, "podlease:shop/orders")
		Expect(term(ctx, s)).To(Equal(before))
	})

	It("when a node restarts while the controller is down", func(ctx SpecContext) {
		q := newQuorum(ctx, private)
		shop := q.tenant(ctx, "shop")
		s := shop.holder(ctx, shop.lock("orders"))
		before := term(ctx, s)
		q.stop()
		Expect(q.mount(ctx)).To(Succeed())
		q.servers[0].Restart(true)
		Eventually(shop.canLogIn(q.servers[0])).WithContext(ctx).Should(Succeed())
		Eventually(func() int64 {
			return q.servers[0].Client().Exists(ctx, "podlease:shop/orders").Val()
		}).Should(BeEquivalentTo(1), "the node does not vote for the holder again")
		Expect(term(ctx, s)).To(Equal(before))
	})

	It("when another tenant leaves, whose clients are disconnected", func(ctx SpecContext) {
		q := newQuorum(ctx, private)
		shop, web := q.tenant(ctx, "shop"), q.tenant(ctx, "web")
		s := shop.holder(ctx, shop.lock("orders"))
		before := term(ctx, s)
		connected := web.client(q.servers[0]).Subscribe(ctx, "podlease:web/orders:released")
		_, err := connected.Receive(ctx)
		Expect(err).NotTo(HaveOccurred())
		q.users.Remove("web")
		_, err = connected.ReceiveTimeout(ctx, behaviour.Timeout)
		Expect(err).To(HaveOccurred())
		Eventually(web.canLogIn(q.servers[1])).WithContext(ctx).ShouldNot(Succeed())
		secret, err := q.secret(ctx, "redis-acl")
		Expect(err).NotTo(HaveOccurred())
		Expect(string(secret.Data["users.acl"])).To(And(ContainSubstring("user ns.shop "), Not(ContainSubstring("ns.web"))))
		Expect(votes(s)(ctx)).To(Equal(3))
		Expect(term(ctx, s)).To(Equal(before))
	})
})

var _ = Describe("Nodes with TLS", func() {
	It("accept tenants, whose Secret has the authority", func(ctx SpecContext) {
		ca := redistest.NewCA(GinkgoTB())
		q := startQuorum(ctx, &quorum{locks: private, ca: ca}, redistest.WithTLS(ca))
		shop := q.tenant(ctx, "shop")
		shop.holder(ctx, shop.lock("orders"), "--tls-ca-file="+filepath.Join(shop.dir, "ca.crt"))
	})
})

var _ = Describe("A node gets the users that it lacks", func() {
	It("after a restart with an older file", func(ctx SpecContext) {
		q := newQuorum(ctx, private)
		late := q.tenant(ctx, "late") // the kubelet has not updated the file since
		Expect(late.canLogIn(q.servers[0])(ctx)).To(Succeed())
		q.servers[0].Restart(true)
		Eventually(late.canLogIn(q.servers[0])).WithContext(ctx).Should(Succeed())
	})

	It("after a time without answers, which does not delay others", func(ctx SpecContext) {
		q := newQuorum(ctx, private)
		q.servers[0].Freeze()
		late := q.tenant(ctx, "late")
		Expect(late.canLogIn(q.servers[1])(ctx)).To(Succeed())
		q.servers[0].Thaw()
		Eventually(late.canLogIn(q.servers[0])).WithContext(ctx).Should(Succeed())
	})

	It("after a user has deleted the Secret with the key", func(ctx SpecContext) {
		q := newQuorum(ctx, private)
		shop := q.tenant(ctx, "shop")
		_, old := shop.mounted()
		secret, err := q.secret(ctx, "redis")
		Expect(err).NotTo(HaveOccurred())
		Expect(q.secrets.Delete(ctx, secret)).To(Succeed())
		Eventually(func(g Gomega) {
			g.Expect(shop.mount()).To(Succeed())
			_, now := shop.mounted()
			g.Expect(now).NotTo(Equal(old))
		}).Should(Succeed())
		for _, s := range q.servers {
			Expect(shop.canLogIn(s)(ctx)).To(Succeed())
		}
	})
})
