package sidecar_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// nodeFault is a reason why a node cannot vote.
type nodeFault struct {
	kind string // in podlease_node_errors_total; empty if no request fails
	text string // in the log
	// start starts a node with the fault. It returns the node's address and extra flags for the
	// candidate.
	start func(ctx SpecContext) (url string, args []string)
}

const lockKey = "podlease:orders"

var nodeFaults = map[string]nodeFault{
	"a key of the wrong type": {"wrongtype", "WRONGTYPE", func(ctx SpecContext) (string, []string) {
		n := nodes(1)[0]
		Expect(n.Client().LPush(ctx, lockKey, "x").Err()).To(Succeed())
		return n.URL(), nil
	}},
	"a key without expiry": {"", "never expires", func(ctx SpecContext) (string, []string) {
		n := nodes(1)[0]
		Expect(n.Client().Set(ctx, lockKey, "x", 0).Err()).To(Succeed())
		return n.URL(), nil
	}},
	"a user without the rights": {"permission", "NOPERM", func(SpecContext) (string, []string) {
		n := nodes(1, redistest.WithUser("lock", "pw", "~other:* +@all"))[0]
		return "redis://lock@" + n.Addr(), []string{"--password-file=" + passwordFile("pw")}
	}},
	"a wrong password": {"auth", "WRONGPASS", func(SpecContext) (string, []string) {
		n := nodes(1, redistest.WithUser("lock", "other", "~* &* +@all"))[0]
		return "redis://lock@" + n.Addr(), []string{"--password-file=" + passwordFile("pw")}
	}},
	"a password that is missing": {"auth", "NOAUTH", func(SpecContext) (string, []string) {
		return nodes(1, redistest.WithPassword("pw"))[0].URL(), nil
	}},
	"a replica": {"unfit", "replica", func(SpecContext) (string, []string) {
		return replica(nodes(1)[0]).URL(), nil
	}},
	"a replica with --allow-unfit-nodes": {"readonly", "READONLY", func(SpecContext) (string, []string) {
		return replica(nodes(1)[0]).URL(), []string{"--allow-unfit-nodes"}
	}},
	"a member of a Redis Cluster": {"unfit", "Cluster", func(SpecContext) (string, []string) {
		return nodes(1, redistest.WithConfig("cluster-enabled yes"))[0].URL(), nil
	}},
	"a server that may evict the lock": {"unfit", "maxmemory-policy", func(SpecContext) (string, []string) {
		return nodes(1, redistest.WithConfig("maxmemory 100mb", "maxmemory-policy allkeys-lru"))[0].URL(), nil
	}},
	"a server that is out of memory": {"memory", "OOM", func(SpecContext) (string, []string) {
		return nodes(1, redistest.WithConfig("maxmemory 1"))[0].URL(), nil
	}},
	"a server that loads its data": {"loading", "LOADING", func(ctx SpecContext) (string, []string) {
		return loading(ctx).URL(), nil
	}},
	"a server without TLS at a rediss:// address": {"tls", "TLS", func(SpecContext) (string, []string) {
		return "rediss://" + nodes(1)[0].Addr(), nil
	}},
	"a TLS server at an address without TLS": {"tls", "TLS", func(SpecContext) (string, []string) {
		return nodes(1, redistest.WithTLS(redistest.NewCA(GinkgoTB())))[0].Addr(), nil
	}},
	"a certificate of an unknown authority": {"tls", "certificate", func(SpecContext) (string, []string) {
		n := nodes(1, redistest.WithTLS(redistest.NewCA(GinkgoTB())))[0]
		return n.URL(), []string{"--tls-ca-file=" + redistest.NewCA(GinkgoTB()).File}
	}},
	"a server that is frozen": {"timeout", "", func(SpecContext) (string, []string) {
		n := nodes(1)[0]
		n.Freeze()
		return n.URL(), nil
	}},
	"a server that is down": {"connection", "refused", func(SpecContext) (string, []string) {
		n := nodes(1)[0]
		n.Kill()
		return n.URL(), nil
	}},
}

func passwordFile(password string) string {
	GinkgoHelper()
	return sidecartest.File(GinkgoTB(), password+"\n")
}

func replica(primary *redistest.Server) *redistest.Server {
	GinkgoHelper()
	return nodes(1, redistest.WithReplicaOf(primary))[0]
}

// loading starts a server that takes half a minute to load its data: 2 ms for each key. It answers
// clients between the keys.
func loading(ctx SpecContext) *redistest.Server {
	GinkgoHelper()
	n := redistest.Start(GinkgoTB(), redistest.WithoutWait(), redistest.WithConfig(
		"key-load-delay 2000", "loading-process-events-interval-bytes 1024", "rdbcompression no"))
	n.Ready()
	_, err := n.Client().WithTimeout(behaviour.Timeout).Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range 15000 {
			p.Set(ctx, fmt.Sprint("filler:", i), make([]byte, 1024), 0)
		}
		return nil
	})
	Expect(err).NotTo(HaveOccurred())
	n.Restart(false)
	Eventually(func() error { return n.Client().Get(ctx, "filler:1").Err() }).WithContext(ctx).
		Should(MatchError(ContainSubstring("LOADING")))
	return n
}

func start(redis []string, args ...string) *sidecartest.Sidecar {
	GinkgoHelper()
	return program.Start(GinkgoTB(), sidecartest.Options{
		Name: "candidate", Lock: "orders", Redis: redis, Args: append([]string{"--renew-interval=500ms"}, args...),
	})
}

// nodeName returns the name of a node in messages and metrics.
func nodeName(url string) string {
	for i := len(url) - 1; i > 0; i-- {
		if url[i] == '/' || url[i] == '@' {
			return url[i+1:]
		}
	}
	return url
}

var _ = Describe("A faulty node", func() {
	for _, name := range slices.Sorted(maps.Keys(nodeFaults)) {
		fault := nodeFaults[name]
		// The healthy nodes accept the credentials of the faulty one: their default user accepts any
		// password, and a user in a URL applies to that node only.
		Context("as one of three: "+name, func() {
			It("is reported, and the other two make the candidate active", func(ctx SpecContext) {
				url, args := fault.start(ctx)
				healthy := nodes(2, redistest.WithUser("lock", "pw", "~* &* +@all"))
				c := start([]string{url, healthy[0].URL(), healthy[1].URL()}, args...)
				behaviour.ExpectActive(ctx, c)
				expectReported(ctx, c, url, fault)
				Expect(c.Ended()).To(BeNil())
			}, SpecTimeout(behaviour.Timeout))
		})
		if fault.kind == "unfit" {
			continue // a sidecar with a majority of ineligible nodes ends, see below
		}
		Context("as the only node: "+name, func() {
			It("is named in the reason, and the sidecar keeps running", func(ctx SpecContext) {
				url, args := fault.start(ctx)
				c := start([]string{url}, args...)
				Eventually(func(g Gomega) {
					doc, err := c.Leadership(ctx)
					g.Expect(err).NotTo(HaveOccurred())
					g.Expect(doc.Active).To(BeFalse())
					g.Expect(doc.Reason).NotTo(BeEmpty())
					if fault.kind != "" {
						g.Expect(doc.Reason).To(And(HavePrefix("no quorum: 0 of 1 nodes answered"),
							ContainSubstring(nodeName(url)), ContainSubstring(fault.text)))
					}
				}).WithContext(ctx).Should(Succeed())
				expectReported(ctx, c, url, fault)
				c.Terminate()
				Expect(c.ExitCode(ctx)).To(BeZero())
			}, SpecTimeout(behaviour.Timeout))
		})
	}
})

var _ = Describe("A majority of ineligible nodes", func() {
	DescribeTable("ends a new sidecar with code 3",
		func(ctx SpecContext, reason string, ineligible func() *redistest.Server) {
			a, b := ineligible(), ineligible()
			c := start([]string{a.URL(), b.URL(), nodes(1)[0].URL()})
			Expect(c.ExitCode(ctx)).To(Equal(3), c.Output())
			Expect(c.Output()).To(And(ContainSubstring(reason), ContainSubstring(a.Addr()), ContainSubstring(b.Addr())))
		},
		Entry("replicas", SpecTimeout(behaviour.Timeout), "replica", func() *redistest.Server {
			return replica(nodes(1)[0])
		}),
		Entry("cluster members", SpecTimeout(behaviour.Timeout), "Cluster", func() *redistest.Server {
			return nodes(1, redistest.WithConfig("cluster-enabled yes"))[0]
		}),
	)

	It("leaves a new sidecar running with --on-ineligible=wait, and its app can ask", func(ctx SpecContext) {
		c := start([]string{replica(nodes(1)[0]).URL()}, "--on-ineligible=wait")
		Eventually(c.Output).WithContext(ctx).Should(ContainSubstring("replica"))
		Consistently(c.Ended, "500ms").Should(BeNil())
		Expect(c.Leadership(ctx)).To(HaveField("Active", false))
		ready, err := sidecarclient.Client{URL: "http://" + c.Addr, HTTP: sidecarclient.Direct()}.Readiness(ctx)
		Expect(err).NotTo(HaveOccurred())
		Expect(ready.Asked).To(HaveValue(BeTrue()))
	}, SpecTimeout(behaviour.Timeout))

	It("makes a holder a standby, and the sidecar keeps running", func(ctx SpecContext) {
		n, primary := nodes(3), nodes(1)[0]
		c := start(redistest.URLs(n), "--ttl=3s")
		behaviour.ExpectActive(ctx, c)
		for _, s := range n[:2] {
			makeReplica(ctx, s, primary)
		}
		Eventually(func(g Gomega) {
			doc, err := c.Leadership(ctx)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(doc.Active).To(BeFalse())
			g.Expect(doc.Reason).To(ContainSubstring("no quorum"))
		}).WithContext(ctx).Should(Succeed())
		for _, s := range n[:2] {
			Expect(s.Client().Do(ctx, "REPLICAOF", "NO", "ONE").Err()).To(Succeed())
		}
		Expect(c.Ended()).To(BeNil())
	}, SpecTimeout(behaviour.Timeout))
})

var _ = Describe("One server under two names", func() {
	It("has one vote", func(ctx SpecContext) {
		n := nodes(1)[0]
		_, port, _ := strings.Cut(n.Addr(), ":")
		c := start([]string{"127.0.0.1:" + port, "localhost:" + port, nodes(1)[0].URL()})
		Eventually(c.Output).WithContext(ctx).Should(ContainSubstring("same server"))
		behaviour.ExpectActive(ctx, c)
		doc, err := c.Leadership(ctx)
		Expect(err).NotTo(HaveOccurred())
		Expect(doc.Quorum.Held).To(Equal(2))
	}, SpecTimeout(behaviour.Timeout))
})

func makeReplica(ctx SpecContext, s, primary *redistest.Server) {
	GinkgoHelper()
	host, port, _ := strings.Cut(primary.Addr(), ":")
	Expect(s.Client().Do(ctx, "REPLICAOF", host, port).Err()).To(Succeed())
}

// expectReported waits until the log and the metrics name the node and its fault.
func expectReported(ctx SpecContext, c *sidecartest.Sidecar, url string, fault nodeFault) {
	GinkgoHelper()
	node, kind := fmt.Sprintf("node=%q", nodeName(url)), fmt.Sprintf("kind=%q", fault.kind)
	if fault.kind != "" {
		Eventually(func(g Gomega) {
			errors, _, err := c.Metric(ctx, "podlease_node_errors_total", node, kind)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(errors).To(BeNumerically(">", 0))
		}).WithContext(ctx).Should(Succeed(), "no error of kind "+fault.kind)
	}
	Eventually(func() []string { return linesWith(c.Output(), nodeName(url)) }).WithContext(ctx).
		Should(ContainElement(ContainSubstring(fault.text)), "not in the log")
}

func linesWith(text, part string) []string {
	var lines []string
	for line := range strings.Lines(text) {
		if strings.Contains(line, part) {
			lines = append(lines, line)
		}
	}
	return lines
}

var _ = Describe("A healthy node", func() {
	It("works with a Unix socket, TLS client certificates and rotated passwords", func(ctx SpecContext) {
		ca := redistest.NewCA(GinkgoTB())
		password := passwordFile("old")
		user := redistest.WithUser("lock", "old", redistest.MinimalRights)
		n := []*redistest.Server{
			nodes(1, redistest.WithUnixSocket(), user)[0],
			nodes(1, redistest.WithTLS(ca), redistest.WithConfig("tls-auth-clients yes"), user)[0],
			nodes(1, user)[0],
		}
		c := start(redistest.URLs(n), "--username=lock", "--password-file="+password,
			"--tls-ca-file="+ca.File, "--tls-cert-file="+ca.CertFile, "--tls-key-file="+ca.KeyFile)
		behaviour.ExpectActive(ctx, c)
		expectVotes(ctx, c, 3)

		By("changing the password, and cutting the connections that used the old one")
		for _, s := range n {
			Expect(s.Client().Do(ctx, "ACL", "SETUSER", "lock", "resetpass", ">new").Err()).To(Succeed())
		}
		Expect(os.WriteFile(password, []byte("new"), 0o600)).To(Succeed())
		for _, s := range n {
			Expect(s.Client().Do(ctx, "CLIENT", "KILL", "USER", "lock").Err()).To(Succeed())
		}
		behaviour.ExpectRenewal(ctx, n, lockKey)
		expectVotes(ctx, c, 3)
		behaviour.ExpectActive(ctx, c)
	}, SpecTimeout(behaviour.Timeout))
})

// The Pods of a namespace that is restored under another name start with the old namespace's Secret.
var _ = It("A sidecar that gets NOPERM logs in again when its credentials have changed", func(ctx SpecContext) {
	n := nodes(1, redistest.WithUser("old", "old", "+@all ~other:* resetchannels"),
		redistest.WithUser("new", "new", redistest.MinimalRights))
	holder := sidecar("holder", n)
	behaviour.ExpectActive(ctx, holder)
	login := sidecartest.File(GinkgoTB(), "old")
	restored := sidecar("restored", n, "--username-file="+login, "--password-file="+login)
	Eventually(restored.Leadership).WithContext(ctx).Should(HaveField("Reason", ContainSubstring("NOPERM")))
	Eventually(restored.Output).WithContext(ctx).Should(ContainSubstring("server forbids the subscription"))

	Expect(os.Rename(sidecartest.File(GinkgoTB(), "new"), login)).To(Succeed())
	Eventually(restored.Leadership).WithContext(ctx).Should(HaveField("Holder", "holder"))
	Eventually(func() []string { return n[0].Client().PubSubChannels(ctx, lockKey+":*").Val() }).
		WithContext(ctx).ShouldNot(BeEmpty(), "the standby gets no release notices")
	holder.Terminate()
	behaviour.ExpectActive(ctx, restored)
}, SpecTimeout(behaviour.Timeout))

func expectVotes(ctx SpecContext, c *sidecartest.Sidecar, n int) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		doc, err := c.Leadership(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(doc.Quorum.Held).To(Equal(n))
	}).WithContext(ctx).Should(Succeed())
}
