package redisnode_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// answering starts a server that grants every lock, and has its own reply to one command.
func answering(name string, reply func() string) *fakeServer {
	GinkgoHelper()
	fake, err := newFakeServer(func(command []string) string {
		if strings.EqualFold(command[0], name) {
			return reply()
		}
		return withHandshake(func([]string) string { return outcome(1) })(command)
	})
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(fake.close)
	return fake
}

// goRedisLog counts the lines that go-redis would write to standard error.
type goRedisLog struct{ lines atomic.Int32 }

func (l *goRedisLog) Printf(context.Context, string, ...any) { l.lines.Add(1) }

const busy = "-BUSY Redis is busy running a script.\r\n"

var _ = Describe("the handshake", func() {
	ctx := context.Background()
	user := func(rights string) redistest.Option {
		return redistest.WithUser("lease", "secret", redistest.MinimalRights+" "+rights)
	}
	login := credentials("lease", "secret")

	DescribeTable("refuses a node whose database it cannot select", func(rights, db, cause string) {
		server := redistest.Start(GinkgoTB(), user(rights))
		node := open(redisnode.Config{Address: "redis://" + server.Addr() + db, Credentials: login, AllowUnfit: true})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindUnfit, cause, "remove "+db))
		Expect(server.Client().Info(ctx, "keyspace").Val()).NotTo(ContainSubstring("keys="))
	},
		Entry("without the right", "", "/3", "NOPERM"),
		Entry("without the database", "+select", "/99", "out of range"),
	)

	It("puts the lock into the configured database, and delivers its notices", func() {
		server := redistest.Start(GinkgoTB(), user("+select"))
		node := open(redisnode.Config{Address: "redis://" + server.Addr() + "/3", Credentials: login})
		notices := subscribe(node)
		Eventually(notices).Should(Receive(HaveField("Subscribed", true)))
		ask(node, take("a"))
		Expect(server.Client().Info(ctx, "keyspace").Val()).To(And(ContainSubstring("db3:"), Not(ContainSubstring("db0:"))))
		ask(node, release("a"))
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Message: "bye"})))
	})

	It("does not go on as the default user, and does not repeat the password", func() {
		fake := answering("auth", func() string {
			return "-ERR unknown command 'auth', with args beginning with: 'lease' 'secret'\r\n"
		})
		err := errorOf(open(redisnode.Config{Address: fake.addr(), Credentials: login}), take("a"))
		Expect(err).To(beRefused(redlock.KindAuth, "refuses the login"))
		Expect(err.Error()).NotTo(ContainSubstring("secret"))
	})

	It("reads the role from the HELLO of a server with modules", func() {
		const module = "*4\r\n+name\r\n+search\r\n+args\r\n*1\r\n+x\r\n"
		fake := answering("hello", func() string { return "*4\r\n+modules\r\n*1\r\n" + module + "+role\r\n+replica\r\n" })
		Expect(errorOf(open(redisnode.Config{Address: fake.addr()}), take("a"))).To(beRefused(redlock.KindUnfit, "replica"))
	})

	It("logs in with a password that the server does not need yet", func() {
		node := open(redisnode.Config{Address: redistest.Start(GinkgoTB()).Addr(), Credentials: credentials("", "secret")})
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
	})

	It("goes on if a full server refuses to load the scripts", func() {
		const info = "run_id:abc\r\nredis_version:9.2.0\r\nrole:master\r\nmaxmemory_policy:noeviction\r\n"
		fake, err := newFakeServer(func(command []string) string {
			switch strings.ToLower(command[0]) {
			case "info":
				return fmt.Sprintf("$%d\r\n%s\r\n", len(info), info)
			case "script":
				return "-OOM command not allowed when used memory > 'maxmemory'.\r\n"
			case "evalsha":
				return "-NOSCRIPT No matching script.\r\n"
			}
			return withHandshake(func([]string) string { return outcome(1) })(command)
		})
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(fake.close)
		Expect(ask(open(redisnode.Config{Address: fake.addr()}), take("a")).Outcome).To(Equal(redlock.Taken))
		Expect(fake.commands("script")).To(HaveLen(3), "the scripts for this server process")
	})

	It("does not skip the checks of a busy server", func() {
		fake := answering("info", func() string { return busy })
		Expect(errorOf(open(redisnode.Config{Address: fake.addr()}), take("a"))).To(beRefused(redlock.KindLoading))
	})

	DescribeTable("keeps a node ineligible if a later check has no answer", func(refusal string) {
		const evicts = "maxmemory:1\r\nmaxmemory_policy:allkeys-lru\r\n"
		var asked atomic.Int32
		fake := answering("info", func() string {
			if asked.Add(1) > 3 {
				return refusal
			}
			return fmt.Sprintf("$%d\r\n%s\r\n", len(evicts), evicts)
		})
		node := open(redisnode.Config{Address: fake.addr(), Recheck: 10 * time.Millisecond})
		Eventually(asked.Load).Should(BeNumerically(">", 12))
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindUnfit, "may evict"))
	},
		Entry("busy", busy),
		Entry("forbidden", "-NOPERM no permissions\r\n"),
	)

	It("recognizes a cluster member and a writable replica without INFO", func() {
		member := redistest.Start(GinkgoTB(), user("-info"), redistest.WithConfig("cluster-enabled yes"))
		node := open(redisnode.Config{Address: member.Addr(), Credentials: login})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindUnfit, "is a member of a Redis Cluster"))

		replica := redistest.Start(GinkgoTB(), user("-info"),
			redistest.WithReplicaOf(redistest.Start(GinkgoTB())), redistest.WithConfig("replica-read-only no"))
		node = open(redisnode.Config{Address: replica.Addr(), Credentials: login})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindUnfit, "is a replica"))
	})

	It("refuses a cluster member that serves all keys of the lock", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithConfig("cluster-enabled yes"))
		Expect(server.Client().Do(ctx, "cluster", "addslotsrange", 0, 16383).Err()).To(Succeed())
		Eventually(func() string { return server.Client().ClusterInfo(ctx).Val() }).Should(ContainSubstring("state:ok"))
		oneSlot := func(r *redlock.Request) { r.Keys = redlock.Keys{Lock: "{p}:a", Fence: "{p}:a:fence"} }
		Expect(errorOf(open(redisnode.Config{Address: server.Addr()}), take("a", oneSlot))).
			To(beRefused(redlock.KindUnfit, "is a member of a Redis Cluster"))
	})

	It("counts a promoted replica again after repl-backlog-ttl", func() {
		primary := redistest.Start(GinkgoTB(), redistest.WithConfig("repl-diskless-sync-delay 0"))
		replica := redistest.Start(GinkgoTB(), redistest.WithReplicaOf(primary))
		Eventually(func() string { return replica.Client().Info(ctx, "replication").Val() }).
			Should(ContainSubstring("master_link_status:up"))
		Expect(replica.Client().ReplicaOf(ctx, "NO", "ONE").Err()).To(Succeed())
		node := open(redisnode.Config{Address: replica.URL(), Recheck: 20 * time.Millisecond})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindUnfit, "promoted"))
		Expect(replica.Client().ConfigSet(ctx, "repl-backlog-ttl", "1").Err()).To(Succeed())
		Eventually(func() error { return errorOf(node, take("a")) }).Should(Succeed())
	})

	It("sends the password as it is, and names white space after a refusal", func() {
		server := redistest.Start(GinkgoTB(), user(""))
		Expect(server.Client().ACLSetUser(ctx, "lease", "resetpass", "> secret ", ">other").Err()).To(Succeed())
		node := open(redisnode.Config{Address: server.Addr(), Credentials: credentials("lease", " secret ")})
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
		node = open(redisnode.Config{Address: server.Addr(), Credentials: credentials("lease", "other\n")})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindAuth, "the password has white space"))
	})

	DescribeTable("refuses a reply that announces more than the process can hold", func(command, reply string) {
		fake := answering(command, func() string { return reply })
		Expect(errorOf(open(redisnode.Config{Address: fake.addr()}), take("a"))).
			To(beRefused(redlock.KindOther, "a size is"))
	},
		Entry("in the login", "hello", "*9999999999999998\r\n"),
		Entry("after the login", "info", "$9999999999999999\r\n"),
	)

	It("repeats no command on a connection, and writes nothing to the log of go-redis", func() {
		var log goRedisLog
		redis.SetLogger(&log)
		DeferCleanup(logging.Enable)
		var loads atomic.Int32
		fake := answering("script", func() string {
			return []string{"", "-LOADING Redis is loading the dataset in memory\r\n"}[loads.Add(1)%2]
		})
		var dials atomic.Int32
		node := open(redisnode.Config{
			Address: fake.addr(),
			Dial: func(ctx context.Context, network, endpoint string) (net.Conn, error) {
				dials.Add(1)
				return new(net.Dialer).DialContext(ctx, network, endpoint)
			},
		})
		Eventually(dials.Load).Should(BeNumerically(">", 3))
		Expect(node.Close()).To(Succeed())
		Expect(loads.Load()).To(BeNumerically("<=", dials.Load()))
		Expect(log.lines.Load()).To(BeZero())
	})

	It("escapes the text of a refusal", func() {
		fake := answering("info", func() string { return "-LOADING \x1b[2J\r\n" })
		Expect(errorOf(open(redisnode.Config{Address: fake.addr()}), take("a"))).
			To(MatchError(ContainSubstring(`LOADING \x1b[2J`)))
	})
})
