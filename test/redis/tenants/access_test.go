package tenants_test

import (
	"context"
	"os"
	"strings"

	"github.com/onsi/gomega/types"
	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/controller/redisusers"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var private = redisusers.Locks{Prefix: redisusers.DefaultPrefix}

// attempt is one command of a client on a key or a channel.
type attempt func(ctx context.Context, c *redis.Client, name string) error

func script(source string) attempt {
	return func(ctx context.Context, c *redis.Client, name string) error {
		return c.Eval(ctx, source, []string{name}, name).Err()
	}
}

// hidden is a script that does not declare its key.
func hidden(source string) attempt {
	return func(ctx context.Context, c *redis.Client, name string) error {
		return c.Eval(ctx, source, nil, name).Err()
	}
}

// beRefused matches the error of a user without the permission. In a script, Redis 7.0 has the
// second text, and later servers have the third.
func beRefused() types.GomegaMatcher {
	return And(HaveOccurred(), WithTransform(error.Error, Or(HavePrefix("NOPERM "),
		ContainSubstring("The user executing the script can't "), ContainSubstring("ACL failure in script"))))
}

func subscribe(ctx context.Context, c *redis.Client, name string) error {
	s := c.Subscribe(ctx, name)
	defer s.Close()
	_, err := s.Receive(ctx)
	return err
}

var _ = Describe("The credentials of one tenant", Ordered, func() {
	var q *quorum
	var shop *tenant
	var others []*tenant

	BeforeAll(func(ctx SpecContext) {
		q = newQuorum(ctx, private)
		shop = q.tenant(ctx, "shop")
		for _, namespace := range []string{"web", "sho", "shop2", "shop-orders"} {
			others = append(others, q.tenant(ctx, namespace))
		}
	})

	DescribeTable("do not reach the lock of another tenant",
		func(ctx SpecContext, try attempt, suffixes ...string) {
			for _, suffix := range suffixes {
				name := "podlease:shop/orders" + suffix
				Expect(try(ctx, shop.client(q.servers[0]), name)).To(Or(Succeed(), MatchError(redis.Nil)), "its owner")
				for _, other := range others {
					Expect(try(ctx, other.client(q.servers[0]), name)).To(beRefused(), "%s at %s", other.namespace, name)
				}
			}
		},
		Entry("reading", func(ctx context.Context, c *redis.Client, key string) error {
			return c.Get(ctx, key).Err()
		}, "", ":fence"),
		Entry("writing", func(ctx context.Context, c *redis.Client, key string) error {
			return c.Set(ctx, key, "1", 0).Err()
		}, "", ":fence"),
		Entry("deleting", func(ctx context.Context, c *redis.Client, key string) error {
			return c.Del(ctx, key).Err()
		}, "", ":fence"),
		Entry("publishing", func(ctx context.Context, c *redis.Client, channel string) error {
			return c.Publish(ctx, channel, "x").Err()
		}, ":released"),
		Entry("subscribing", subscribe, ":released"),
		Entry("reading in a script", script("return redis.call('get', KEYS[1])"), "", ":fence"),
		Entry("writing in a script", script("return redis.call('set', KEYS[1], 1)"), "", ":fence"),
		Entry("deleting in a script", script("return redis.call('del', KEYS[1])"), "", ":fence"),
		Entry("reading in a script that hides the key", hidden("return redis.call('get', ARGV[1])"), "", ":fence"),
		Entry("writing in a script that hides the key", hidden("return redis.call('set', ARGV[1], 1)"), "", ":fence"),
		Entry("deleting in a script that hides the key", hidden("return redis.call('del', ARGV[1])"), "", ":fence"),
		Entry("publishing in a script", hidden("return redis.call('publish', ARGV[1], 'x')"), ":released"),
	)

	It("do not allow commands of administrators", func(ctx SpecContext) {
		c := shop.client(q.servers[0])
		for _, command := range []string{
			"keys *", "scan 0", "flushall", "config get *", "acl list", "acl setuser eve on nopass +@all ~*", "client list",
			"client kill type normal", "script flush", "script kill", "function flush", "monitor", "shutdown",
			"select 1", "swapdb 0 1", "psubscribe *", "rename podlease:shop/a b", "replicaof no one", "save",
		} {
			var args []any
			for word := range strings.FieldsSeq(command) {
				args = append(args, word)
			}
			Expect(c.Do(ctx, args...).Err()).To(beRefused(), command)
		}
	})

	It("do not allow changes to the scripts of other tenants", func(ctx SpecContext) {
		web := others[0].client(q.servers[0])
		sources := []string{
			"string.format = nil", "redis.call = nil", "tonumber = nil", "setmetatable(_G, {})", "debug.setmetatable(1, {})",
		}
		// Only the server's own fix of CVE-2025-46818 refuses this script, and a distribution may lack
		// that fix. hack/test-servers sets the variable.
		if os.Getenv("PODLEASE_TEST_PATCHED_REDIS") != "" {
			sources = append(sources, "getmetatable('').__index = function() return 'x' end")
		}
		for _, source := range sources {
			Expect(web.Eval(ctx, source, nil).Err()).To(HaveOccurred(), source)
		}
		shop.holder(ctx, shop.lock("scripts"))
	})

	It("allow clients without them nothing", func(ctx SpecContext) {
		nobody := clientAs(q.servers[0], func() (user, password string) { return "", "" })
		Expect(nobody.Ping(ctx).Err()).To(MatchError(ContainSubstring("NOAUTH")))
	})
})

var _ = Describe("A lock that namespaces share", func() {
	const lock = "_shared/report"

	It("is available to all of them with locks.crossNamespace, and only then", func(ctx SpecContext) {
		for _, shared := range []bool{true, false} {
			q := newQuorum(ctx, redisusers.Locks{Prefix: "eu:", Shared: shared})
			shop, web := q.tenant(ctx, "shop"), q.tenant(ctx, "web")
			if !shared {
				Expect(shop.client(q.servers[0]).Get(ctx, "eu:"+lock).Err()).To(beRefused())
				continue
			}
			first := shop.holder(ctx, lock)
			second := web.sidecar(lock)
			Eventually(func() (string, error) {
				doc, err := second.Leadership(ctx)
				return doc.Holder, err
			}).Should(Equal("shop"))
			first.Terminate()
			Eventually(votes(second)).WithContext(ctx).Should(Equal(3))
		}
	})
})

var _ = Describe("podlease's own users", Ordered, func() {
	var q *quorum
	BeforeAll(func(ctx SpecContext) { q = newQuorum(ctx, private) })

	It("let an operator see all locks, and change none", func(ctx SpecContext) {
		for _, namespace := range []string{"shop", "web"} {
			t := q.tenant(ctx, namespace)
			t.holder(ctx, t.lock("orders"))
		}
		secret, err := q.secret(ctx, "redis")
		Expect(err).NotTo(HaveOccurred())
		password := GinkgoT().TempDir() + "/password"
		writeFile(password, secret.Data["password"])
		login := []string{
			"--redis=" + strings.Join(redistest.URLs(q.servers), ","), "--username=" + string(secret.Data["username"]),
			"--password-file=" + password,
		}
		code, out, problem, err := tool.Run(ctx, nil, append([]string{"status"}, login...)...)
		Expect(err).NotTo(HaveOccurred())
		Expect(code).To(BeZero(), problem)
		Expect(out).To(And(ContainSubstring("LOCK shop/orders: held by shop, 3 of 3 Redis nodes"),
			ContainSubstring("LOCK web/orders: held by web, 3 of 3 Redis nodes")))
		_, out, _, err = tool.Run(ctx, nil, append([]string{"doctor"}, login...)...)
		Expect(err).NotTo(HaveOccurred())
		Expect(strings.Count(out, "the user can acquire, renew and release a lock")).To(Equal(3), out)

		c := clientAs(q.servers[0], func() (user, password string) {
			return string(secret.Data["username"]), string(secret.Data["password"])
		})
		for _, change := range []attempt{
			script("return redis.call('set', KEYS[1], 1)"), script("return redis.call('del', KEYS[1])"),
			script("return redis.call('pexpire', KEYS[1], 1)"),
		} {
			Expect(change(ctx, c, "podlease:shop/orders")).To(beRefused())
		}
	})
})
