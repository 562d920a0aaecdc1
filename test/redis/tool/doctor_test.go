package tool_test

import (
	"encoding/json"
	"io"
	"net"
	"strings"
	"sync"

	"github.com/podlease/podlease/internal/testkit/accept"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func file(content string) string {
	GinkgoHelper()
	return sidecartest.File(GinkgoTB(), content)
}

// diagnosis is the output of podlease doctor -o json.
type diagnosis struct {
	Verdict string
	Nodes   []struct {
		Node, Verdict string
		Checks        []finding
	}
	Set []finding
}

type finding struct{ Name, Verdict, Found, Advice string }

func diagnose(r result) diagnosis {
	GinkgoHelper()
	var d diagnosis
	Expect(json.Unmarshal([]byte(r.stdout), &d)).To(Succeed(), r.stdout+r.stderr)
	return d
}

func findingOf(findings []finding, name string) finding {
	for _, f := range findings {
		if f.Name == name {
			return f
		}
	}
	return finding{}
}

// balancer returns an address that passes each new connection to the next server, as a Service does.
func balancer(servers []*redistest.Server) string {
	GinkgoHelper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	Expect(err).NotTo(HaveOccurred())
	var running sync.WaitGroup
	DeferCleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	next := 0
	running.Go(func() {
		accept.Each(listener, func(client net.Conn) {
			next++
			server, err := net.DialTimeout("tcp", servers[next%len(servers)].Addr(), behaviour.Timeout)
			if err != nil {
				_ = client.Close()
				return
			}
			running.Go(func() { pass(server, client) })
			running.Go(func() { pass(client, server) })
		})
	})
	return listener.Addr().String()
}

var _ = Describe("podlease doctor", func() {
	It("accepts good servers, and leaves no keys on them", func(ctx SpecContext) {
		servers := redistest.Cluster(GinkgoTB(), 3, redistest.WithUser("lock", "secret", redistest.MinimalRights))
		Eventually(func() int { // the quarantine must be over
			return run(ctx, "doctor", redisFlag(servers...), "--username=lock", "--password-file="+file("secret"),
				"--quarantine=1s", "--node-timeout=10s").code
		}).WithContext(ctx).Should(BeZero())
		for _, s := range servers {
			Expect(s.Client().Keys(ctx, "*").Val()).To(BeEmpty())
		}
	}, SpecTimeout(behaviour.Timeout))

	It("warns about a single node, and about a node in quarantine", func(ctx SpecContext) {
		server := redistest.Start(GinkgoTB())
		r := run(ctx, "doctor", redisFlag(server), "-o=json")
		Expect(r.code).To(Equal(1), r.stdout)
		d := diagnose(r)
		Expect(d.Verdict).To(Equal("warning"))
		Expect(findingOf(d.Nodes[0].Checks, "mature").Verdict).To(Equal("warning"))
		Expect(findingOf(d.Nodes[0].Checks, "mature").Advice).To(ContainSubstring("grants new leases in"))
		Expect(findingOf(d.Nodes[0].Checks, "version").Found).To(MatchRegexp(`^(Redis|Valkey) \d`))
		Expect(findingOf(d.Set, "number").Verdict).To(Equal("warning"))
		Expect(run(ctx, "doctor", redisFlag(server)).stdout).
			To(And(ContainSubstring("verdict: warning"), ContainSubstring(server.Addr())))
	}, SpecTimeout(behaviour.Timeout))

	It("names each node that cannot hold leases, and why", func(ctx SpecContext) {
		good := redistest.Start(GinkgoTB())
		replica := redistest.Start(GinkgoTB(), redistest.WithReplicaOf(good))
		evicting := redistest.Start(GinkgoTB(),
			redistest.WithConfig("maxmemory 100mb", "maxmemory-policy allkeys-lru"))
		locked := redistest.Start(GinkgoTB(), redistest.WithPassword("secret"))
		down := redistest.Start(GinkgoTB())
		down.Kill()
		r := run(ctx, "doctor", redisFlag(good, replica, evicting, locked, down), "-o", "json")
		Expect(r.code).To(Equal(3), r.stdout)
		d := diagnose(r)
		Expect(d.Verdict).To(Equal("unfit"))
		for i, want := range []struct{ check, found string }{
			1: {"independent", "replica"}, 2: {"independent", "may evict"},
			3: {"reachable", "NOAUTH"}, 4: {"reachable", "refused"},
		} {
			if want.check == "" {
				continue
			}
			Expect(d.Nodes[i].Verdict).To(Equal("unfit"), d.Nodes[i].Node)
			Expect(findingOf(d.Nodes[i].Checks, want.check).Found).To(ContainSubstring(want.found), d.Nodes[i].Node)
		}
		Expect(d.Nodes[0].Verdict).To(Equal("warning"))
	}, SpecTimeout(behaviour.Timeout))

	It("reports an address that leads to several servers, and does not blame the ACL", func(ctx SpecContext) {
		r := run(ctx, "doctor", "--redis="+balancer(redistest.Cluster(GinkgoTB(), 2)), "-o=json")
		Expect(r.code).To(Equal(3), r.stdout)
		independent := findingOf(diagnose(r).Nodes[0].Checks, "independent")
		Expect(independent.Verdict).To(Equal("unfit"))
		Expect(independent.Found).To(ContainSubstring("leads to 2 servers"))
		Expect(r.stdout).NotTo(MatchRegexp("ACL|different servers|no candidate is active"))
	}, SpecTimeout(behaviour.Timeout))

	It("accepts a proxy before one server", func(ctx SpecContext) {
		r := run(ctx, "doctor", "--redis="+balancer(redistest.Cluster(GinkgoTB(), 1)), "-o=json")
		Expect(findingOf(diagnose(r).Nodes[0].Checks, "independent").Verdict).To(Equal("fit"), r.stdout)
	}, SpecTimeout(behaviour.Timeout))

	It("reports that too many nodes are down", func(ctx SpecContext) {
		servers := redistest.Cluster(GinkgoTB(), 3)
		servers[0].Kill()
		servers[2].Kill()
		r := run(ctx, "doctor", redisFlag(servers...))
		Expect(r.code).To(Equal(3), r.stdout)
		Expect(r.stdout).
			To(MatchRegexp(`(?m)^  error +number +3 Redis nodes, of which 1 may fail; down or ineligible now: 2\n` +
				` +→ fix the errors above: no candidate is active with fewer than 2 working Redis nodes$`))
		Expect(r.stdout).To(And(
			HavePrefix(servers[0].Addr()+": not reachable\n"), MatchRegexp(`(?m)^  warning +quarantine +up for`),
			MatchRegexp(`(?m)^  ok +version`), Not(MatchRegexp(`\b(fit|unfit|mature)\b`))))
		Expect(r.stdout).To(MatchRegexp(`(?m)^  warning +distinct +1 of 3 servers answered`))
	}, SpecTimeout(behaviour.Timeout))

	It("names --key-prefix for the user of one namespace, and works with it", func(ctx SpecContext) {
		rights := redistest.MinimalRights + " resetkeys resetchannels ~podlease:shop/* &podlease:shop/*"
		servers := redistest.Cluster(GinkgoTB(), 3, redistest.WithUser("shop", "secret", rights))
		args := []string{
			"doctor", redisFlag(servers...), "--username=shop", "--password-file=" + file("secret"),
			"--quarantine=1s", "--node-timeout=10s",
		}
		r := run(ctx, args...)
		Expect(r.code).To(Equal(3), r.stdout)
		Expect(r.stdout).To(And(ContainSubstring("add --key-prefix podlease:NAMESPACE/"),
			Not(ContainSubstring("not reachable")), Not(ContainSubstring("no candidate is active"))))
		Eventually(func() int { // the quarantine must be over
			return run(ctx, append(args, "--key-prefix", "podlease:shop/")...).code
		}).WithContext(ctx).Should(BeZero())
	}, SpecTimeout(behaviour.Timeout))

	It("reports missing rights, and one server under two names", func(ctx SpecContext) {
		server := redistest.Start(GinkgoTB(),
			redistest.WithUser("lock", "secret", redistest.MinimalRights+" -set"),
			redistest.WithUser("quiet", "secret", redistest.MinimalRights+" -publish"))
		_, port, _ := strings.Cut(server.Addr(), ":")
		r := run(ctx, "doctor", "--redis="+server.Addr()+",redis://quiet@localhost:"+port,
			"--username=lock", "--password-file="+file("secret"), "-o=json")
		Expect(r.code).To(Equal(3), r.stdout)
		d := diagnose(r)
		Expect(findingOf(d.Nodes[0].Checks, "rights").Verdict).To(Equal("unfit"), r.stdout)
		Expect(findingOf(d.Nodes[0].Checks, "rights").Advice).To(ContainSubstring("ACL"))
		Expect(findingOf(d.Nodes[1].Checks, "rights").Verdict).To(Equal("warning"), r.stdout)
		Expect(findingOf(d.Set, "distinct").Verdict).To(Equal("unfit"))
	}, SpecTimeout(behaviour.Timeout))
})
