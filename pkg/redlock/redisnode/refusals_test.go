package redisnode_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr/funcr"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func credentials(user, password string) func(context.Context) (string, string, error) {
	return func(context.Context) (string, string, error) { return user, password, nil }
}

// errorOf sends a request and returns its error.
func errorOf(node *redisnode.Node, req redlock.Request) error {
	_, err := do(node, req)
	return err
}

var _ = Describe("access control", func() {
	ctx := context.Background()

	It("needs only the documented rights", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "secret", redistest.MinimalRights))
		node := open(redisnode.Config{
			Address: "redis://lease@" + server.Addr(), Credentials: credentials("", "secret"), ClientName: "me",
		})
		notices := subscribe(node)
		Eventually(notices).Should(Receive(HaveField("Subscribed", true)))
		Expect(ask(node, take("a", fence(5))).Outcome).To(Equal(redlock.Taken))
		Expect(ask(node, take("a", fence(6))).Outcome).To(Equal(redlock.Extended))
		Expect(ask(node, take("b")).Outcome).To(Equal(redlock.Held))
		Expect(ask(node, release("a")).Outcome).To(Equal(redlock.Released))
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Message: "bye"})))
		reply := ask(node, probe())
		Expect(reply.ServerID).To(HaveLen(40))
		reason, known := node.Fitness()
		Expect(reason).To(BeEmpty())
		Expect(known).To(BeTrue())
		Expect(server.Client().Do(ctx, "acl", "log").Slice()).To(BeEmpty())
	})

	It("logs in by itself once the password is right", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "secret", redistest.MinimalRights))
		var password atomic.Value
		password.Store("wrong")
		node := open(redisnode.Config{Address: server.Addr(), Credentials: func(context.Context) (string, string, error) {
			return "lease", password.Load().(string), nil
		}})
		takes := func() error { return errorOf(node, take("a")) }
		Eventually(takes).Should(beRefused(redlock.KindAuth))
		password.Store("secret")
		Eventually(takes).Should(Succeed())

		By("changing the password on the server before it changes in the file")
		server.Client().Do(ctx, "ACL", "SETUSER", "lease", "resetpass", ">next")
		server.Client().ClientKillByFilter(ctx, "USER", "lease")
		Eventually(takes).Should(beRefused(redlock.KindAuth))
		Consistently(takes, "300ms").Should(beRefused(redlock.KindAuth))
		password.Store("next")
		Eventually(takes).Should(Succeed())
	})

	It("keeps its connection after NOPERM while the user stays the same", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithConfig("user lease on nopass +@all ~other:*"))
		var calls atomic.Int32
		newToken := func(context.Context) (string, string, error) { return "lease", fmt.Sprint(calls.Add(1)), nil }
		began := time.Now()
		node := open(redisnode.Config{Address: server.Addr(), Credentials: newToken})
		connections := func() string { return server.Client().InfoMap(ctx).Item("Stats", "total_connections_received") }
		Expect(errorOf(node, probe())).To(beRefused(redlock.KindPermission))
		before := connections()
		Eventually(func() int32 {
			Expect(errorOf(node, probe())).To(beRefused(redlock.KindPermission))
			return calls.Load()
		}).Should(BeNumerically(">=", 3), "the login and two checks")
		Expect(time.Since(began)).To(BeNumerically(">", time.Second))
		Expect(connections()).To(And(Equal(before), Not(BeEmpty())))
	})

	It("uses the connection as the server's identity if INFO is forbidden", func() {
		rights := redistest.MinimalRights + " -info -script|load"
		server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "secret", rights))
		node := open(redisnode.Config{Address: server.Addr(), Credentials: credentials("lease", "secret")})
		first := ask(node, probe())
		Expect(first.ServerID).To(HavePrefix("connection-"))
		Expect(first.Uptime).To(BeNumerically("<", 0))
		watched := func(id string) func(*redlock.Request) {
			return func(r *redlock.Request) { r.MatureServerID, r.Unseen, r.Quarantine = id, true, time.Millisecond }
		}
		Expect(ask(node, take("a", watched(""))).Outcome).To(Equal(redlock.Absent))
		Expect(ask(node, take("a", watched(first.ServerID))).Outcome).To(Equal(redlock.Taken))
		_, known := node.Fitness()
		Expect(known).To(BeFalse())

		Expect(server.Client().Do(ctx, "acl", "log").String()).
			NotTo(ContainSubstring("lua"), "the script tries INFO although it is forbidden")

		By("using another identity for each connection")
		server.Client().ClientKillByFilter(ctx, "TYPE", "normal", "SKIPME", "yes")
		Expect(ask(node, probe()).ServerID).To(And(HavePrefix("connection-"), Not(Equal(first.ServerID))))
	})

	It("releases although the notice is forbidden, and logs that once", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "secret", redistest.MinimalRights+" -publish"))
		log := make(chan string, 100)
		node := open(redisnode.Config{Address: server.Addr(), Credentials: credentials("lease", "secret"),
			Log: funcr.New(func(_, args string) { log <- args }, funcr.Options{})})
		for range 3 {
			ask(node, take("a"))
			reply := ask(node, release("a"))
			Expect(reply.Outcome).To(Equal(redlock.Released))
			Expect(reply.Owner).To(BeEmpty())
		}
		Expect(server.Client().Exists(ctx, keys.Lock).Val()).To(BeZero())
		Expect(node.Close()).To(Succeed())
		close(log)
		var lines []string
		for line := range log {
			if strings.Contains(line, "server forbids release notices") {
				lines = append(lines, line)
			}
		}
		Expect(lines).To(HaveExactElements(ContainSubstring("give the user the commands")))
	})

	DescribeTable("reports a missing right", func(rules string, req redlock.Request, text string) {
		server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "secret", rules))
		node := open(redisnode.Config{Address: server.Addr(), Credentials: credentials("lease", "secret")})
		_, err := do(node, req)
		Expect(err).To(beRefused(redlock.KindPermission))
		Expect(err).To(MatchError(And(ContainSubstring(text), ContainSubstring("give the user the commands"))))
		Expect(server.Client().DBSize(ctx).Val()).To(BeZero())
	},
		Entry("the key", strings.ReplaceAll(redistest.MinimalRights, "~podlease:*", "~other:*"), take("a"), "NOPERM"),
		Entry("the counter", strings.ReplaceAll(redistest.MinimalRights, "~podlease:*", "~"+keys.Lock),
			take("a", fence(5)), "NOPERM"),
		Entry("scripts", redistest.MinimalRights+" -evalsha -eval", take("a"), "NOPERM"),
		Entry("SET", redistest.MinimalRights+" -set", take("a"), keys.Lock),
		Entry("SET of the counter", redistest.MinimalRights+" -set", take("a", fence(5)), keys.Fence),
		Entry("GET", redistest.MinimalRights+" -get", probe(), keys.Lock),
	)

	It("reports missing and wrong credentials", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithPassword("secret"))
		node := open(redisnode.Config{Address: server.Addr()})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindAuth, "give user and password"))
		wrong := open(redisnode.Config{Address: server.Addr(), Credentials: credentials("", "guess")})
		Expect(errorOf(wrong, take("a"))).To(And(beRefused(redlock.KindAuth), MatchError(Not(ContainSubstring("guess")))))
		nobody := open(redisnode.Config{Address: "redis://nobody@" + server.Addr(), Credentials: credentials("", "secret")})
		Expect(errorOf(nobody, take("a"))).To(beRefused(redlock.KindAuth))
		unread := open(redisnode.Config{
			Address: server.Addr(),
			Credentials: func(context.Context) (string, string, error) {
				return "", "", errors.New("open /etc/password: no such file")
			},
		})
		Expect(errorOf(unread, take("a"))).To(beRefused(redlock.KindAuth, "no such file"))
		right := open(redisnode.Config{Address: server.Addr(), Credentials: credentials("", "secret")})
		Expect(ask(right, take("a")).Outcome).To(Equal(redlock.Taken))
	})

	It("uses a rotated password for the next connection", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "old", redistest.MinimalRights))
		var password atomic.Value
		password.Store("old")
		node := open(redisnode.Config{Address: server.Addr(), Credentials: func(context.Context) (string, string, error) {
			return "lease", password.Load().(string), nil
		}})
		ask(node, take("a"))
		Expect(server.Client().ACLSetUser(ctx, "lease", "resetpass", ">new").Err()).NotTo(HaveOccurred())
		password.Store("new")
		server.Client().ClientKillByFilter(ctx, "USER", "lease")
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Extended))
	})
})

var _ = Describe("eligibility", func() {
	ctx := context.Background()

	It("refuses a replica, but sends releases to it", func() {
		primary := redistest.Start(GinkgoTB())
		replica := redistest.Start(GinkgoTB(), redistest.WithReplicaOf(primary))
		node := open(redisnode.Config{Address: replica.URL()})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindUnfit, "is a replica of 127.0.0.1:"))
		Expect(errorOf(node, probe())).To(beRefused(redlock.KindUnfit))
		Expect(ask(node, release("a")).Outcome).To(Equal(redlock.Gone))

		By("counting it if the settings allow that")
		counted := open(redisnode.Config{Address: replica.URL(), AllowUnfit: true})
		Expect(errorOf(counted, take("a"))).To(beRefused(redlock.KindReadOnly))
		reason, known := counted.Fitness()
		Expect(reason).To(ContainSubstring("is a replica"))
		Expect(known).To(BeTrue())
	})

	It("detects that a server became a replica", func() {
		primary := redistest.Start(GinkgoTB())
		server := redistest.Start(GinkgoTB())
		node := open(redisnode.Config{Address: server.URL()})
		ask(node, take("a"))
		host, port, _ := strings.Cut(primary.Addr(), ":")
		Expect(server.Client().ReplicaOf(ctx, host, port).Err()).NotTo(HaveOccurred())
		Eventually(func() error { return errorOf(node, take("a")) }).Should(beRefused(redlock.KindUnfit))
	})

	It("refuses a promoted replica", func() {
		primary := redistest.Start(GinkgoTB())
		replica := redistest.Start(GinkgoTB(), redistest.WithReplicaOf(primary))
		Eventually(func() string { return replica.Client().Info(ctx, "replication").Val() }).
			Should(ContainSubstring("master_link_status:up"))
		Expect(replica.Client().ReplicaOf(ctx, "NO", "ONE").Err()).NotTo(HaveOccurred())
		node := open(redisnode.Config{Address: replica.URL()})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindUnfit, "promoted"))
	})

	It("refuses a member of a cluster", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithConfig("cluster-enabled yes"))
		node := open(redisnode.Config{Address: server.URL()})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindUnfit, "Redis Cluster"))
		counted := open(redisnode.Config{Address: server.URL(), AllowUnfit: true})
		Expect(errorOf(counted, take("a"))).To(beRefused(redlock.KindUnfit))
	})

	It("follows a change of the eviction policy", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithConfig("maxmemory-policy allkeys-lru"))
		node := open(redisnode.Config{Address: server.URL(), Recheck: 20 * time.Millisecond})
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
		Expect(server.Client().ConfigSet(ctx, "maxmemory", "100mb").Err()).NotTo(HaveOccurred())
		Eventually(func() error { return errorOf(node, take("a")) }).Should(beRefused(redlock.KindUnfit, "allkeys-lru"))
		Expect(server.Client().ConfigSet(ctx, "maxmemory-policy", "noeviction").Err()).NotTo(HaveOccurred())
		Eventually(func() error { return errorOf(node, take("a")) }).Should(Succeed())
	})
})

var _ = Describe("a server that refuses", func() {
	ctx := context.Background()

	It("still renews and releases when it is out of memory", func() {
		server := redistest.Start(GinkgoTB())
		node := open(redisnode.Config{Address: server.URL()})
		ask(node, take("a", fence(100)))
		Expect(server.Client().ConfigSet(ctx, "maxmemory", "1").Err()).NotTo(HaveOccurred())
		reply := ask(node, take("a", fence(200)))
		Expect(reply.Outcome).To(Equal(redlock.Extended))
		Expect(reply.Fence).To(BeEquivalentTo(200)) // Redis lets a script continue after its first write
		Expect(ask(node, release("a")).Outcome).To(Equal(redlock.Released))
		Expect(errorOf(node, take("b", fence(300)))).To(beRefused(redlock.KindMemory, "maxmemory"))
		Expect(errorOf(node, take("b"))).To(beRefused(redlock.KindMemory))
		Expect(server.Client().Exists(ctx, keys.Lock).Val()).To(BeZero())
	})

	It("because of too many clients is reported as such", func() {
		server := redistest.Start(GinkgoTB())
		Expect(server.Client().ConfigSet(ctx, "maxclients", "1").Err()).NotTo(HaveOccurred())
		node := open(redisnode.Config{Address: server.URL()})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindConnection, "maxclients"))
	})

	DescribeTable("at the handshake", func(reply string, want redlock.ErrorKind, text string) {
		fake, err := newFakeServer(func([]string) string { return reply })
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(fake.close)
		node := open(redisnode.Config{Address: fake.addr()})
		Expect(errorOf(node, take("a"))).To(beRefused(want, text))
	},
		Entry("protected mode", "-DENIED Redis is running in protected mode\r\n", redlock.KindAuth, "protected mode"),
		Entry("not Redis", "HTTP/1.1 400 Bad Request\r\n\r\n", redlock.KindOther, "not a Redis server"),
	)

	DescribeTable("after the handshake", func(reply string, want redlock.ErrorKind, notExecuted bool) {
		fake, err := newFakeServer(withHandshake(func([]string) string { return reply }))
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(fake.close)
		_, err = do(open(redisnode.Config{Address: fake.addr()}), take("a"))
		Expect(err).To(beKind(want))
		Expect(errors.Is(err, redlock.ErrNotSent)).To(Equal(notExecuted))
	},
		Entry("loading", "-LOADING Redis is loading the dataset in memory\r\n", redlock.KindLoading, true),
		Entry("busy", "-BUSY Redis is busy running a script.\r\n", redlock.KindLoading, true),
		Entry("no auth", "-NOAUTH Authentication required.\r\n", redlock.KindAuth, true),
		Entry("read only", "-READONLY You can't write against a read only replica.\r\n", redlock.KindReadOnly, true),
		Entry("cannot save", "-MISCONF Redis is configured to save RDB snapshots, but it can't.\r\n",
			redlock.KindMemory, true),
		Entry("a missing right on a newer server", "-ERR ACL failure in script: No permissions to access a key\r\n",
			redlock.KindPermission, false),
		Entry("moved", "-MOVED 3999 127.0.0.1:6381\r\n", redlock.KindUnfit, true),
		Entry("an error of the script itself", "-ERR user_script:3: attempt to index a nil value\r\n",
			redlock.KindOther, false),
		Entry("a reply of another kind", "+PONG\r\n", redlock.KindOther, false),
		Entry("a reply with wrong fields", "*3\r\n:1\r\n$0\r\n\r\n:0\r\n", redlock.KindOther, false),
		Entry("a closed connection", "", redlock.KindConnection, false),
	)

	It("while it loads its data gets the request again", func() {
		var loaded atomic.Bool
		fake, err := newFakeServer(func(command []string) string {
			if strings.EqualFold(command[0], "script") && !loaded.Load() {
				return "-LOADING Redis is loading the dataset in memory\r\n"
			}
			return withHandshake(func([]string) string { return outcome(1) })(command)
		})
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(fake.close)
		node := open(redisnode.Config{Address: fake.addr()})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindLoading))
		loaded.Store(true)
		Eventually(func() error { return errorOf(node, take("a")) }).Should(Succeed())
	})

	It("is reported as unreachable if it does not exist", func() {
		server := redistest.Start(GinkgoTB())
		addr := server.Addr()
		server.Kill()
		fail := func(addr string) error { return errorOf(open(redisnode.Config{Address: addr}), take("a")) }
		Expect(fail(addr)).To(beRefused(redlock.KindConnection, "nothing listens there"))
		Expect(fail("no-such-host.invalid:6379")).To(beRefused(redlock.KindConnection, "cannot be resolved"))
		Expect(fail("unix:///nonexistent/redis.sock")).To(beRefused(redlock.KindConnection))
	})
})

var _ = Describe("TLS", func() {
	var (
		ca     *redistest.CA
		server *redistest.Server
	)
	settings := func(change func(*tls.Config)) func() (*tls.Config, error) {
		return func() (*tls.Config, error) {
			cfg := ca.ClientConfig()
			change(cfg)
			return cfg, nil
		}
	}
	BeforeEach(func() {
		ca = redistest.NewCA(GinkgoTB())
		server = redistest.Start(GinkgoTB(), redistest.WithTLS(ca))
	})

	It("works, also after the server closed the connection", func() {
		node := open(redisnode.Config{Address: server.URL(), TLS: settings(func(*tls.Config) {})})
		notices := subscribe(node)
		Eventually(notices).Should(Receive(HaveField("Subscribed", true)))
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
		for range 5 {
			server.Client().ClientKillByFilter(context.Background(), "TYPE", "normal", "SKIPME", "yes")
			Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Extended))
		}
	})

	DescribeTable("reports a mismatch", func(change func(*tls.Config), text string) {
		node := open(redisnode.Config{Address: server.URL(), TLS: settings(change)})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindTLS, text))
	},
		Entry("unknown authority", func(c *tls.Config) { c.RootCAs = nil }, "give its CA file"),
		Entry("other name", func(c *tls.Config) { c.ServerName = "redis.example.com" }, "another name"),
		Entry("too old", func(c *tls.Config) { c.MaxVersion, c.MinVersion = tls.VersionTLS10, tls.VersionTLS10 },
			"refused the client's TLS handshake"),
	)

	It("reports that the server requires a client certificate", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithTLS(ca), redistest.WithConfig("tls-auth-clients yes"))
		node := open(redisnode.Config{Address: server.URL(), TLS: settings(func(c *tls.Config) { c.Certificates = nil })})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindTLS, "client certificate"))
	})

	It("reports unreadable files", func() {
		unreadable := func() (*tls.Config, error) { return nil, errors.New("ca.crt: no such file") }
		node := open(redisnode.Config{Address: server.URL(), TLS: unreadable})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindTLS, "ca.crt: no such file"))
	})

	It("is reported if only one side uses it", func() {
		plain := open(redisnode.Config{Address: server.Addr()})
		Expect(errorOf(plain, take("a"))).To(beRefused(redlock.KindTLS, "rediss://"))
		other := redistest.Start(GinkgoTB())
		secure := open(redisnode.Config{
			Address: "rediss://" + other.Addr(), DialTimeout: time.Second, TLS: settings(func(*tls.Config) {}),
		})
		Expect(errorOf(secure, take("a"))).To(beRefused(redlock.KindTLS, "does not speak TLS"))
	})
})
