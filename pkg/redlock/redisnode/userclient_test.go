package redisnode_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func newClient(opt *redis.Options) *redis.Client {
	client := redis.NewClient(opt)
	DeferCleanup(client.Close)
	return client
}

func openClient(opt *redis.Options) *redisnode.Node {
	GinkgoHelper()
	return open(redisnode.Config{Client: newClient(opt)})
}

// streamOf is a streaming provider of credentials that counts its listeners.
type streamOf struct {
	current   func() (user, password string)
	listeners *atomic.Int32
}

func (s streamOf) Subscribe(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	s.listeners.Add(1)
	return auth.NewBasicCredentials(s.current()), func() error { s.listeners.Add(-1); return nil }, nil
}

var _ = Describe("the user's client", func() {
	ctx := context.Background()
	subscribed := Receive(Equal(redlock.Notice{Subscribed: true}))

	It("gives its TLS, database, credentials and name, and needs only the documented rights", func() {
		ca := redistest.NewCA(GinkgoTB())
		server := redistest.Start(GinkgoTB(), redistest.WithTLS(ca),
			redistest.WithUser("lease", "secret", redistest.MinimalRights+" +select"))
		node := openClient(&redis.Options{
			Addr: server.Addr(), TLSConfig: ca.ClientConfig(), DB: 3, Username: "lease", Password: "secret", ClientName: "shop",
		})
		Expect(node.Name()).To(Equal("rediss://" + server.Addr() + "/3"))
		notices := subscribe(node)
		Eventually(notices).Should(subscribed)
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
		Expect(server.Client().Info(ctx, "keyspace").Val()).To(And(ContainSubstring("db3:"), Not(ContainSubstring("db0:"))))
		Expect(server.Client().ClientList(ctx).Val()).To(MatchRegexp("name=shop .* user=lease"))
		ask(node, release("a"))
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Message: "bye"})))
		Expect(server.Client().Do(ctx, "acl", "log").Slice()).To(BeEmpty())
	})

	It("may have a socket and a database", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithUnixSocket())
		ask(openClient(&redis.Options{Addr: server.Addr(), DB: 2}), take("a"))
		Expect(server.Client().Info(ctx, "keyspace").Val()).To(ContainSubstring("db2:"))
	})

	It("may have only a port, and be embedded in another type", func() {
		type wrapped struct{ *redis.Client }
		_, port, _ := strings.Cut(redistest.Start(GinkgoTB()).Addr(), ":")
		node := open(redisnode.Config{Client: wrapped{newClient(&redis.Options{Addr: ":" + port})}})
		Expect(node.Name()).To(Equal("localhost:" + port))
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
	})

	It("reports a certificate that it does not trust", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithTLS(redistest.NewCA(GinkgoTB())))
		node := openClient(&redis.Options{Addr: server.Addr(), TLSConfig: &tls.Config{}, DialTimeout: testTimeout})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindTLS, "not trusted"))
	})

	It("keeps a reply below TLS if the process stalls", func() {
		const timeout = 500 * time.Millisecond
		ca := redistest.NewCA(GinkgoTB())
		settings := ca.ClientConfig()
		settings.ServerName = "127.0.0.1"
		conns := make(chan *stallingConn, 10)
		node := open(redisnode.Config{NodeTimeout: timeout, Client: newClient(&redis.Options{
			Addr: redistest.Start(GinkgoTB(), redistest.WithTLS(ca)).Addr(),
			Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, network, addr)
				if err != nil {
					return nil, err
				}
				c := &stallingConn{TCPConn: conn.(*net.TCPConn)}
				conns <- c
				return tls.Client(c, settings), nil
			},
		})})
		ask(node, probe())
		(<-conns).read.Store(int64(2 * timeout))
		ask(node, probe()) // ends the read that may be under way
		Expect((<-start(node, timeout, take("a"))).err).NotTo(HaveOccurred())
		Expect(conns).To(BeEmpty())
	})

	It("makes all connections with its dialer, and only to its address", func() {
		server := redistest.Start(GinkgoTB())
		var dnsFails atomic.Bool
		addresses := make(chan string, 1000)
		node := openClient(&redis.Options{
			Addr: "behind-a-proxy:1",
			Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addresses <- addr; dnsFails.Load() {
					return nil, &net.DNSError{Err: "server misbehaving", Name: "proxy"}
				}
				return new(net.Dialer).DialContext(ctx, network, server.Addr())
			},
		})
		Eventually(subscribe(node)).Should(subscribed)
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
		dnsFails.Store(true)
		server.Client().ClientKillByFilter(ctx, "SKIPME", "yes")
		Eventually(func() error { return errorOf(node, take("a")) }).Should(beRefused(redlock.KindConnection, "resolved"))
		Expect(len(addresses)).To(BeNumerically(">", 2))
		for range len(addresses) {
			Expect(<-addresses).To(Equal("behind-a-proxy:1"))
		}
	})

	var listeners atomic.Int32
	wrong := func() (string, string) { return "lease", "wrong" }
	withContext := func(f func() (string, string)) func(context.Context) (string, string, error) {
		return func(context.Context) (string, string, error) {
			user, password := f()
			return user, password, nil
		}
	}
	DescribeTable("asks its provider for each connection", func(set func(*redis.Options, func() (string, string))) {
		server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "old", redistest.MinimalRights))
		var password atomic.Value
		password.Store("old")
		opt := &redis.Options{Addr: server.Addr(), Username: "lease", Password: "wrong"}
		set(opt, func() (string, string) { return "lease", password.Load().(string) })
		node := openClient(opt)
		ask(node, take("a"))
		Expect(server.Client().ACLSetUser(ctx, "lease", "resetpass", ">new").Err()).To(Succeed())
		password.Store("new")
		server.Client().ClientKillByFilter(ctx, "USER", "lease")
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Extended))
		if opt.StreamingCredentialsProvider != nil {
			Expect(listeners.Load()).To(BeEquivalentTo(1))
		}
		Expect(node.Close()).To(Succeed())
		Expect(listeners.Load()).To(BeZero())
	},
		Entry("plain", func(o *redis.Options, f func() (string, string)) { o.CredentialsProvider = f }),
		Entry("with a context", func(o *redis.Options, f func() (string, string)) {
			o.CredentialsProvider, o.CredentialsProviderContext = wrong, withContext(f)
		}),
		Entry("streaming", func(o *redis.Options, f func() (string, string)) {
			o.CredentialsProviderContext, o.StreamingCredentialsProvider = withContext(wrong), streamOf{f, &listeners}
		}),
	)

	It("reports the error of its provider", func() {
		node := openClient(&redis.Options{
			Addr: redistest.Start(GinkgoTB()).Addr(),
			CredentialsProviderContext: func(context.Context) (string, string, error) {
				return "", "", errors.New("the vault is sealed")
			},
		})
		Expect(errorOf(node, take("a"))).To(beRefused(redlock.KindAuth, "the vault is sealed", "credentials provider"))
	})

	It("does not repeat a request, whatever its retries are", func() {
		fake, err := newFakeServer(withHandshake(func(command []string) string {
			return map[string]string{"ping": "+PONG\r\n"}[command[0]] // a take ends the connection
		}))
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(fake.close)
		err = errorOf(openClient(&redis.Options{Addr: fake.addr(), MaxRetries: 10}), take("a"))
		Expect(err).To(And(beKind(redlock.KindConnection), Not(MatchError(redlock.ErrNotSent))))
		Eventually(func() int { return len(fake.commands("script")) }).Should(BeNumerically(">", 1))
		Consistently(func() [][]string { return fake.commands("evalsha") }).Should(HaveLen(1))
	})

	It("does not delay Close with a dialer that ignores its context, whose connection is closed later", func() {
		dialing, proceed := make(chan struct{}), make(chan struct{})
		ours, theirs := net.Pipe()
		node := openClient(&redis.Options{Addr: "a:1", Dialer: func(context.Context, string, string) (net.Conn, error) {
			close(dialing)
			select {
			case <-proceed:
			case <-time.After(2 * testTimeout):
			}
			return ours, nil
		}})
		<-dialing
		closed := make(chan error, 1)
		go func() { closed <- node.Close() }()
		Eventually(closed).Should(Receive())
		close(proceed)
		Expect(theirs.SetReadDeadline(time.Now().Add(testTimeout))).To(Or(Succeed(), MatchError(io.ErrClosedPipe)))
		Expect(io.ReadAll(theirs)).To(BeEmpty())
	})

	It("does not block a caller if its connection has no buffer, and the other side stops reading", func() {
		server := redistest.Start(GinkgoTB())
		var frozen atomic.Bool
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			ours, theirs := net.Pipe()
			go func() { _, _ = io.Copy(theirs, conn) }()
			go func() {
				for !frozen.Load() {
					if _, err := io.CopyN(conn, theirs, 1); err != nil {
						return
					}
				}
			}()
			return ours, nil
		}
		node := open(redisnode.Config{
			Client: newClient(&redis.Options{Addr: server.Addr(), Dialer: dial}), NodeTimeout: 5 * time.Second,
		})
		Eventually(func() error { return errorOf(node, probe()) }).Should(Succeed())
		frozen.Store(true)
		failed := make(chan error, 1)
		go func() { failed <- errorOf(node, take("a")) }()
		Eventually(failed).Should(Receive(beKind(redlock.KindTimeout)))
	})

	DescribeTable("is refused", func(cfg redisnode.Config, opt *redis.Options, want string) {
		cfg.Client = newClient(opt)
		_, err := redisnode.New(cfg)
		Expect(err).To(MatchError(And(ContainSubstring(want), Not(ContainSubstring("secret")))))
	},
		Entry("with a URL as its address", redisnode.Config{}, &redis.Options{Addr: "redis://u:secret@127.0.0.1:1"},
			"use host:port"),
		Entry("without a port", redisnode.Config{}, &redis.Options{Addr: "localhost"}, `Addr is "localhost"`),
		Entry("with a negative database", redisnode.Config{}, &redis.Options{Addr: "127.0.0.1:1", DB: -1}, "DB is -1"),
		Entry("beside an address", redisnode.Config{Address: "127.0.0.1:2"}, &redis.Options{Addr: "127.0.0.1:1"},
			"Address is set beside Client"),
		Entry("beside credentials", redisnode.Config{Credentials: credentials("", "secret")},
			&redis.Options{Addr: "127.0.0.1:1"}, "Credentials is set beside Client"),
	)
})
