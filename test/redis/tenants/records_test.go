package tenants_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/controller/redisusers"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// hasRecords reports whether the quorum's Secret says that the server's present process has got the
// records. It asks for a new user, so that the controller visits the servers at once.
func (q *quorum) hasRecords(ctx context.Context, s *redistest.Server) bool {
	GinkgoHelper()
	q.users.Remove("nobody")
	secret, err := q.secret(ctx, "redis")
	Expect(err).NotTo(HaveOccurred())
	var filled map[string]string
	_ = json.Unmarshal(secret.Data["records-copied-to"], &filled)
	runID := s.Client().InfoMap(ctx, "server").Item("Server", "run_id")
	return runID != "" && filled[q.addressOf(s)] == runID
}

func (q *quorum) awaitCopies(ctx context.Context, servers ...*redistest.Server) {
	GinkgoHelper()
	for _, s := range servers {
		Eventually(q.hasRecords).WithContext(ctx).WithArguments(s).WithPolling(50 * time.Millisecond).Should(BeTrue())
	}
}

// awaitEvent returns the next event of the controller.
func (q *quorum) awaitEvent(ctx context.Context) (event string) {
	GinkgoHelper()
	Eventually(func() chan string {
		q.users.Remove("nobody")
		return q.events.Events
	}).WithContext(ctx).WithPolling(50 * time.Millisecond).Should(Receive(&event))
	return event
}

func restartEmpty(servers ...*redistest.Server) {
	for _, s := range servers {
		s.Kill()
		s.Restart(true)
	}
}

// asController returns a client with the credentials of the controller's own user.
func (q *quorum) asController(ctx context.Context, s *redistest.Server) *redis.Client {
	GinkgoHelper()
	secret, err := q.secret(ctx, "redis")
	Expect(err).NotTo(HaveOccurred())
	password := redisusers.Keys{Present: secret.Data["key"]}.Password(redisusers.Controller)
	return clientAs(s, func() (string, string) { return redisusers.Controller, password })
}

var _ = Describe("The records of runs", func() {
	const record = "podlease:shop/report:run:monday"
	var q *quorum
	var shop *tenant
	start := func(ctx context.Context, options ...redistest.Option) {
		q = startQuorum(ctx, &quorum{locks: private}, options...)
		shop = q.tenant(ctx, "shop")
		Expect(q.mount(ctx)).To(Succeed())
		q.awaitCopies(ctx, q.servers...)
	}
	timeout := SpecTimeout(behaviour.Timeout)

	It("outlast an orderly restart of all servers", func(ctx SpecContext) {
		start(ctx)
		Expect(shop.runOnce(ctx, nil, "--keep-for=1h")).NotTo(BeEmpty())
		for _, s := range q.servers {
			restartEmpty(s)
			q.awaitCopies(ctx, s)
			Expect(s.Client().Keys(ctx, "*").Val()).To(ConsistOf(record))
			Expect(s.Client().PTTL(ctx, record).Val()).To(BeNumerically("~", time.Hour, behaviour.Timeout))
		}
		Expect(shop.runOnce(ctx, nil)).To(BeEmpty(), "a finished run has repeated")
		Expect(q.events.Events).NotTo(Receive())
	}, timeout)

	It("reach a server with TLS from servers that still lack it", func(ctx SpecContext) {
		start(ctx)
		Expect(shop.runOnce(ctx, nil)).NotTo(BeEmpty())
		q.ca = redistest.NewCA(GinkgoTB())
		q.servers[2].Kill()
		q.servers[2] = redistest.Start(GinkgoTB(), redistest.WithTLS(q.ca), redistest.WithUsers(q.file))
		q.startController(time.Hour)
		q.awaitCopies(ctx, q.servers[2])
		Expect(q.servers[2].Client().Keys(ctx, "*").Val()).To(ConsistOf(record))
	}, timeout)

	It("come from each other server, and replace no key", func(ctx SpecContext) {
		start(ctx)
		q.stop()
		restartEmpty(q.servers[0])
		for i, s := range q.servers {
			Expect(shop.client(s).Set(ctx, record, i, time.Hour).Err()).To(Succeed())
			Expect(shop.client(s).Set(ctx, fmt.Sprint(record, i), i, time.Hour).Err()).To(Succeed())
		}
		q.startController(time.Hour)
		q.awaitCopies(ctx, q.servers[0])
		Expect(q.servers[0].Client().MGet(ctx, record, record+"1", record+"2").Val()).To(HaveExactElements("0", "1", "2"))
	}, timeout)

	It("do not count as copied from a server that restarts meanwhile", func(ctx SpecContext) {
		start(ctx)
		Expect(shop.runOnce(ctx, nil)).NotTo(BeEmpty())
		q.stop()
		target := q.servers[0].Client()
		restartEmpty(q.servers[0])

		// The copy from the second server waits, while the third one loses its records.
		Expect(target.Do(ctx, "client", "pause", behaviour.Timeout.Milliseconds(), "write").Err()).To(Succeed())
		q.startController(time.Hour)
		Eventually(func() string { return target.InfoMap(ctx, "clients").Item("Clients", "blocked_clients") }).
			WithContext(ctx).ShouldNot(BeElementOf("", "0"))
		restartEmpty(q.servers[2])
		Expect(target.ClientUnpause(ctx).Err()).To(Succeed())
		Eventually(q.events.Events).WithContext(ctx).Should(Receive(ContainSubstring("restart no other")))
	}, timeout)

	It("are copied although the controller's user has had no right to them", func(ctx SpecContext) {
		start(ctx)
		Expect(shop.runOnce(ctx, nil)).NotTo(BeEmpty())

		// A stored file may have this user, beside a Secret that says nothing about copies.
		q.stop()
		secret, err := q.secret(ctx, "redis")
		Expect(err).NotTo(HaveOccurred())
		delete(secret.Data, "records-copied-to")
		Expect(q.secrets.Update(ctx, secret)).To(Succeed())
		file, err := os.ReadFile(q.file)
		Expect(err).NotTo(HaveOccurred())
		writeFile(q.file, regexp.MustCompile(`(user controller on #\w+) .*`).
			ReplaceAll(file, []byte("$1 +acl|setuser +acl|deluser +acl|users +info")))
		for _, s := range q.servers {
			Expect(s.Client().Do(ctx, "acl", "load").Err()).To(Succeed())
			Expect(q.asController(ctx, s).Get(ctx, record).Err()).To(beRefused())
		}

		// The first server restarts before the new controller leads, and the second before the kubelet
		// has the new file.
		restartEmpty(q.servers[0])
		q.startController(time.Hour)
		q.awaitCopies(ctx, q.servers[0])
		restartEmpty(q.servers[1])
		q.awaitCopies(ctx, q.servers[1])
		Expect(q.mount(ctx)).To(Succeed())
		restartEmpty(q.servers[2])
		q.awaitCopies(ctx, q.servers[2])
		Expect(shop.runOnce(ctx, nil)).To(BeEmpty(), "a finished run has repeated")
		Expect(q.events.Events).NotTo(Receive())
	}, timeout)

	It("are the only keys that the controller's user reaches", func(ctx SpecContext) {
		start(ctx)
		c := q.asController(ctx, q.servers[0])
		Expect(c.Set(ctx, record, "x", time.Hour).Err()).To(Succeed())
		for _, lock := range []string{"shop/orders", "shop/run", "_shared/run"} {
			for _, suffix := range []string{"", ":fence", ":offer:address"} {
				key := "podlease:" + lock + suffix
				Expect(c.Get(ctx, key).Err()).To(beRefused(), key)
				Expect(c.Set(ctx, key, "x", 0).Err()).To(beRefused(), key)
				Expect(c.EvalRO(ctx, "return redis.call('get', ARGV[1])", nil, key).Err()).To(beRefused(), key)
			}
		}
		Expect(c.Del(ctx, record).Err()).To(beRefused())
		Expect(c.Eval(ctx, "return 1", nil).Err()).To(beRefused())
		Expect(c.Publish(ctx, "podlease:shop/orders:released", "x").Err()).To(beRefused())
	}, timeout)

	It("are copied beside hostile keys, and only up to the bound of each namespace", func(ctx SpecContext) {
		start(ctx, redistest.WithConfig("maxmemory 44mb", "maxmemory-clients 28mb", "proto-max-bulk-len 1mb"))
		flood, odd := q.tenant(ctx, "flood"), q.tenant(ctx, "odd")
		const many = `for i = 1, ARGV[2] do
			redis.call('set', ARGV[1] .. string.rep('k', ARGV[3]) .. i, string.rep('v', ARGV[4]), 'px', 3600000)
		end return 1`
		for _, s := range q.servers[1:] {
			Expect(shop.client(s).Eval(ctx, many, nil, record, 3000, 0, 50).Err()).To(Succeed())
			Expect(flood.client(s).Eval(ctx, many, nil, "podlease:flood/a:run:", 3500, 0, 3000).Err()).To(Succeed())
			c := odd.client(s)
			Expect(c.Eval(ctx, many, nil, "podlease:odd/long-name:run:", 20, 1<<20, 1).Err()).To(Succeed())
			Expect(c.Eval(ctx, many, nil, "podlease:odd/long-value:run:", 2, 0, 1<<20).Err()).To(Succeed())
			Expect(c.Set(ctx, "podlease:odd/forever:run:1", "x", 0).Err()).To(Succeed())
			Expect(c.Set(ctx, "podlease:odd/lock", "x", time.Hour).Err()).To(Succeed())
			Expect(c.Do(ctx, "set", "podlease:odd/\r\n\xff:run:", "", "pxat", int64(1<<63-1)).Err()).To(Succeed())
			Expect(s.Client().LPush(ctx, "podlease:odd/list:run:1", "x").Err()).To(Succeed())
			Expect(s.Client().Expire(ctx, "podlease:odd/list:run:1", time.Hour).Err()).To(Succeed())
		}

		restarted := q.servers[0]
		restartEmpty(restarted)
		q.awaitCopies(ctx, restarted)
		keys := func(namespace string) []string { return restarted.Client().Keys(ctx, "podlease:"+namespace+"/*").Val() }
		Expect(keys("shop")).To(HaveLen(3000))
		Expect(keys("odd")).To(ConsistOf("podlease:odd/\r\n\xff:run:"))
		Expect(restarted.Client().TTL(ctx, keys("odd")[0]).Val()).To(BeNumerically("~", 3650*24*time.Hour, time.Hour))
		fit := redisusers.NamespaceRecords / 3125
		Expect(len(keys("flood"))).To(And(BeNumerically(">=", fit), BeNumerically("<=", 2*fit+10)), "from two sources")
		Expect(q.awaitEvent(ctx)).To(MatchRegexp(`^Warning RunsNotCopied .* only 4 MiB .* \["flood"\]`))
	}, timeout)

	It("are reported as missing while a source is down, and come when it is back", func(ctx SpecContext) {
		start(ctx)
		Expect(shop.client(q.servers[2]).Set(ctx, record, "x", time.Hour).Err()).To(Succeed())
		q.servers[2].Freeze()
		restartEmpty(q.servers[0])
		Expect(q.awaitEvent(ctx)).To(And(HavePrefix("Warning RunsNotCopied"), ContainSubstring(q.servers[2].Addr())))
		Expect(q.hasRecords(ctx, q.servers[0])).To(BeFalse())
		q.servers[2].Thaw()
		q.awaitCopies(ctx, q.servers[0])
		Expect(q.servers[0].Client().Get(ctx, record).Val()).To(Equal("x"))
		Expect(q.events.Events).NotTo(Receive(), "one failure is reported once")
	}, timeout)

	It("are reported as missing while the restarted server is full", func(ctx SpecContext) {
		start(ctx)
		q.stop()
		restartEmpty(q.servers[0])
		Expect(q.servers[0].Client().ConfigSet(ctx, "maxmemory", "1").Err()).To(Succeed())
		Expect(shop.client(q.servers[1]).Set(ctx, record, "x", time.Hour).Err()).To(Succeed())
		q.startController(time.Hour)
		Expect(q.awaitEvent(ctx)).To(ContainSubstring("OOM"))
		Expect(q.servers[0].Client().ConfigSet(ctx, "maxmemory", "0").Err()).To(Succeed())
		q.awaitCopies(ctx, q.servers[0])
		Expect(q.servers[0].Client().Get(ctx, record).Val()).To(Equal("x"))
	}, timeout)

	DescribeTable("are reported as lost without a controller", func(ctx SpecContext, restarts, want int, config string) {
		start(ctx, redistest.WithConfig(config))
		q.stop()
		restartEmpty(q.servers[:restarts]...)
		q.startController(time.Hour)
		q.awaitCopies(ctx, q.servers...)
		Expect(q.events.Events).To(HaveLen(want))
		const name = "podlease_redis_missed_copies_total"
		Expect(testutil.GatherAndCompare(q.metrics, strings.NewReader(fmt.Sprintf(
			"# HELP %[1]s How often a restarted Redis node has not got all records of scheduled runs.\n"+
				"# TYPE %[1]s counter\n%[1]s{quorum=\"default\"} %d\n", name, want)), name)).To(Succeed())
	},
		Entry("not after one restart", timeout, 1, 0, "appendonly no"),
		Entry("after two restarts", timeout, 2, 1, "appendonly no"),
		Entry("not with persistence", timeout, 3, 0, "appendonly yes"),
	)
})
