package redisnode_test

import (
	"context"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// subscribe delivers notices until the spec ends.
func subscribe(node redlock.Node) <-chan redlock.Notice {
	notices, _ := subscribeTo(node, keys.Channel)
	return notices
}

// subscribeTo delivers the notices of a channel until the test calls end, or until the spec ends.
func subscribeTo(node redlock.Node, channel string) (notices chan redlock.Notice, end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	notices = make(chan redlock.Notice, 100)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		node.Subscribe(ctx, channel, func(n redlock.Notice) { notices <- n })
	}()
	end = func() {
		cancel()
		Eventually(ended).Should(BeClosed())
	}
	DeferCleanup(end)
	return notices, end
}

var _ = Describe("a subscription", func() {
	var (
		ctx    = context.Background()
		server *redistest.Server
		node   *redisnode.Node
	)
	BeforeEach(func() {
		server = redistest.Start(GinkgoTB())
		node = open(redisnode.Config{Address: server.URL()})
	})

	It("delivers messages, and reports when it breaks and when it is back", func() {
		notices := subscribe(node)
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
		ask(node, take("a"))
		ask(node, release("a"))
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Message: "bye"})))
		for range 3 {
			server.Client().ClientKillByFilter(ctx, "TYPE", "pubsub")
			Eventually(notices).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
		}
	})

	It("delivers a late notice only while no other token holds the key", func() {
		notices := subscribe(node)
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
		late := release("a")
		late.Announce, late.Notice = true, "late"
		ask(node, take("b"))
		Expect(ask(node, late).Outcome).To(Equal(redlock.Gone))
		Expect(ask(node, release("b")).Outcome).To(Equal(redlock.Released))
		ask(node, release("b"))
		ask(node, late)
		for _, want := range []string{"bye", "late"} {
			var got redlock.Notice
			Eventually(notices).Should(Receive(&got))
			Expect(got.Message).To(Equal(want))
		}
	})

	It("reports how many other standbys received the message earlier", func() {
		notices := subscribe(node)
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
		for text, want := range map[string]redlock.Notice{
			"bye":    {Message: "bye"},
			"bye 2":  {Message: "bye", Before: 2},
			"bye -2": {Message: "bye -2"},
			"a b":    {Message: "a b"},
		} {
			Expect(server.Client().Publish(ctx, keys.Channel, text).Err()).NotTo(HaveOccurred())
			Eventually(notices).Should(Receive(Equal(want)), text)
		}
	})

	It("replaces its connection instead of reading a huge message", func() {
		notices := subscribe(node)
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
		Expect(server.Client().Publish(ctx, keys.Channel, strings.Repeat("x", 2<<20)).Err()).To(Succeed())
		var next redlock.Notice
		Eventually(notices).Should(Receive(&next))
		Expect(next.Subscribed).To(BeTrue(), "the notice has a message of %d bytes", len(next.Message))
	})

	DescribeTable("replaces its connection after a broken message", func(message string) {
		fake := answering("subscribe", func() string { return message })
		subscribe(open(redisnode.Config{Address: fake.addr(), DialTimeout: time.Second}))
		Eventually(func() int { return len(fake.commands("subscribe")) }).Should(BeNumerically(">", 1))
	},
		Entry("without fields", "*0\r\n"),
		Entry("with a field of another type", "*3\r\n+message\r\n:1\r\n:2\r\n"),
		Entry("without an end", "*3\r\n+message\r\n"),
	)

	It("waits for a server that is down", func() {
		server.Kill()
		notices := subscribe(node)
		server.Restart(true)
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
	})

	It("ends with its context, even if the server is frozen", func() {
		server.Freeze()
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			node.Subscribe(ctx, keys.Channel, func(redlock.Notice) {})
		}()
		Consistently(ended, "50ms").ShouldNot(BeClosed())
		cancel()
		Eventually(ended).Should(BeClosed())
	})

	It("shares its connection with the other subscriptions of the node", func() {
		connections := func() int {
			return strings.Count(server.Client().Do(ctx, "client", "list", "type", "pubsub").String(), " addr=")
		}
		publish := func(channel string) { server.Client().Publish(ctx, channel, "to "+channel) }
		subscribed := Receive(Equal(redlock.Notice{Subscribed: true}))
		a, endA := subscribeTo(node, "a")
		Eventually(a).Should(subscribed)
		b, endB := subscribeTo(node, "b")
		Eventually(b).Should(subscribed)
		Expect(connections()).To(Equal(1))
		publish("a")
		publish("b")
		Eventually(a).Should(Receive(HaveField("Message", "to a")))
		Eventually(b).Should(Receive(HaveField("Message", "to b")))

		endA()
		Eventually(func() int64 { return server.Client().PubSubNumSub(ctx, "a").Val()["a"] }).Should(BeZero())
		Expect(connections()).To(Equal(1))
		endB()
		Eventually(connections).Should(BeZero())
		again, _ := subscribeTo(node, "a")
		Eventually(again).Should(subscribed)
	})

	It("leaves its connection to the next subscription, and closes it if none comes", func() {
		ask(node, probe())
		count := func(section, field string) string { return server.Client().InfoMap(ctx).Item(section, field) }
		clients := count("Clients", "connected_clients")
		Eventually(func() bool { // a busy machine may need more than two tries
			before := count("Stats", "total_connections_received")
			notices, end := subscribeTo(node, "a")
			Eventually(notices).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
			end()
			return count("Stats", "total_connections_received") == before
		}).Should(BeTrue(), "each subscription makes a new connection")
		Eventually(count).WithArguments("Clients", "connected_clients").Should(Equal(clients))
	})

	It("connects again after Reconnect", func() {
		notices := subscribe(node)
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
		node.Reconnect()
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
		Eventually(notices).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
	})

	It("unsubscribes from its channel even if it ends while the client connects", func() {
		through := link.Start(GinkgoTB(), server.Addr())
		node := open(redisnode.Config{Address: through.Addr()})
		ask(node, probe())
		connecting, proceed := make(chan struct{}), make(chan struct{})
		through.OnNextRequest(func() { close(connecting); <-proceed })
		_, endFirst := subscribeTo(node, "first")
		Eventually(connecting).Should(BeClosed())
		second, _ := subscribeTo(node, "second")
		endFirst()
		close(proceed)
		Eventually(second).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
		Eventually(func() int64 { return server.Client().PubSubNumSub(ctx, "first").Val()["first"] }).Should(BeZero())
	})

	It("delivers notices even if the server forbids a subscription to another channel", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "secret", redistest.MinimalRights))
		node := open(redisnode.Config{Address: server.Addr(), Credentials: credentials("lease", "secret")})
		forbidden, _ := subscribeTo(node, "other:released")
		Eventually(func() string { return server.Client().Do(ctx, "acl", "log").String() }).
			Should(ContainSubstring("other:released"))
		Eventually(subscribe(node)).Should(Receive(Equal(redlock.Notice{Subscribed: true})))
		Expect(forbidden).To(BeEmpty())
	})

	It("delivers nothing if the server forbids SUBSCRIBE", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithUser("lease", "secret", redistest.MinimalRights+" -subscribe"))
		node := open(redisnode.Config{Address: server.Addr(), Credentials: credentials("lease", "secret")})
		notices := subscribe(node)
		Eventually(func() string { return server.Client().Info(ctx, "commandstats").Val() }).
			Should(ContainSubstring("cmdstat_subscribe:calls=0")) // the server counts a rejected command as 0 calls
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
		Expect(notices).NotTo(Receive())
	})
})
