package sidecar_test

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The end of a term", func() {
	It("waits for the stop budget after SIGTERM if the sidecar cannot see the workload", func(ctx SpecContext) {
		active, standby := pair(ctx, nodes(3), "--native-sidecar=false")
		sent := boottime.Now()
		active.Terminate()
		Eventually(func() int { return leaderStatus(ctx, active) }).WithContext(ctx).ShouldNot(Equal(http.StatusOK))
		behaviour.ExpectActive(ctx, standby)
		Expect(boottime.Now() - sent).To(BeNumerically(">=", stopBudget))
		Expect(active.ExitCode(ctx)).To(BeZero())
	}, SpecTimeout(behaviour.Timeout))

	It("is immediate if a native sidecar saw its app stop before SIGTERM", func(ctx SpecContext) {
		app := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		DeferCleanup(app.Close)
		servers := nodes(3)
		active := sidecar("active", servers, append([]string{
			"--app-health=" + app.URL, "--app-health-interval=100ms", "--app-health-failures=100",
		}, longTimes...)...)
		behaviour.ExpectActive(ctx, active)
		standby := sidecar("standby", servers)
		expectStandby(ctx, standby, "held by active")
		app.Close()
		pass(ctx, 250*time.Millisecond) // at least two health checks fail
		sent := boottime.Now()
		active.Terminate()
		behaviour.ExpectActive(ctx, standby)
		took := boottime.Now() - sent
		AddReportEntry("hand-over after SIGTERM, with a stopped app", took)
		Expect(took).To(BeNumerically("<", longBudget), "the sidecar waited for the stop budget")
	}, SpecTimeout(behaviour.Timeout))

	It("is immediate on a second signal: exit code 1, one log line, no release", func(ctx SpecContext) {
		runningApp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		DeferCleanup(runningApp.Close)
		servers := nodes(3)
		active := sidecar("active", servers,
			"--native-sidecar=false", "--stop-budget=1m", "--app-health="+runningApp.URL, "--drain-timeout=1h")
		behaviour.ExpectActive(ctx, active)
		active.Terminate()
		Eventually(func() int { return leaderStatus(ctx, active) }).WithContext(ctx).
			Should(Equal(http.StatusServiceUnavailable))
		active.Terminate() // timeout(1) sends SIGTERM twice at once: the sidecar counts that as one signal
		pass(ctx, 200*time.Millisecond)
		Expect(active.Ended()).To(BeNil())
		active.Terminate()
		Expect(active.ExitCode(ctx)).To(Equal(1))
		Expect(linesWith(active.Output(), "a second signal")).To(HaveLen(1), active.Output())
		Expect(exists(ctx, servers[0], lockKey)).To(BeTrue())
	}, SpecTimeout(behaviour.Timeout))

	It("ends the sidecar with code 42 if it loses the lease with --on-loss=exit", func(ctx SpecContext) {
		servers := nodes(3)
		active := sidecar("active", servers, "--ttl=5s", "--on-loss=exit")
		behaviour.ExpectActive(ctx, active)
		for _, n := range servers[:2] {
			n.Freeze()
		}
		Expect(active.ExitCode(ctx)).To(Equal(42), active.Output())
	}, SpecTimeout(behaviour.Timeout))

	It("does not end the sidecar after a step-down with --on-loss=exit", func(ctx SpecContext) {
		active, standby := pair(ctx, nodes(3), "--on-loss=exit")
		post(ctx, active, "/v1/step-down", http.StatusAccepted)
		behaviour.ExpectActive(ctx, standby)
		expectStandby(ctx, active, "")
		Expect(active.Ended()).To(BeNil())
		standby.Terminate()
		Expect(standby.ExitCode(ctx)).To(BeZero())
	}, SpecTimeout(behaviour.Timeout))

	It("makes a frozen holder inactive before its first answer", func(ctx SpecContext) {
		active, standby := pair(ctx, nodes(3), "--ttl=3s")
		Expect(active.Freeze()).To(Succeed())
		behaviour.ExpectActive(ctx, standby)
		Expect(active.Thaw()).To(Succeed())
		Expect(status(ctx, active, "/leader")).To(Equal(http.StatusServiceUnavailable))
		expectStandby(ctx, active, "held by standby")
		Expect(metric(ctx, active, "podlease_pauses_detected_total")).To(BeNumerically(">", 0))
	}, SpecTimeout(behaviour.Timeout))

	It("does not wait for frozen nodes", func(ctx SpecContext) {
		servers := nodes(3)
		active := sidecar("active", servers)
		behaviour.ExpectActive(ctx, active)
		for _, n := range servers {
			n.Freeze()
		}
		active.Terminate()
		_, err := active.ExitCode(ctx)
		Expect(err).NotTo(HaveOccurred(), "the sidecar did not end")
	}, SpecTimeout(behaviour.Timeout))
})

// pass waits for a fixed time, before a check that something has not happened.
func pass(ctx SpecContext, d time.Duration) {
	GinkgoHelper()
	from := boottime.Now()
	Eventually(func() time.Duration { return boottime.Now() - from }).WithContext(ctx).Should(BeNumerically(">", d))
}

// leaderStatus returns the status of /leader, or 0 if the sidecar does not listen.
func leaderStatus(ctx SpecContext, c *sidecartest.Sidecar) int {
	response, err := c.Get(ctx, "/leader")
	if err != nil {
		return 0
	}
	return response.Status
}

var _ = Describe("A candidate whose app is unhealthy", func() {
	It("releases the lease, and does not contend", func(ctx SpecContext) {
		var healthy atomic.Bool
		app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if !healthy.Load() {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		DeferCleanup(app.Close)
		servers := nodes(3)
		c := sidecar("candidate", servers, "--stop-budget=250ms", "--app-health="+app.URL, "--app-health-interval=100ms")
		expectStandby(ctx, c, "app unhealthy")
		expectInactive(ctx, c, 500*time.Millisecond)
		healthy.Store(true)
		behaviour.ExpectActive(ctx, c)
		healthy.Store(false)
		expectStandby(ctx, c, "app unhealthy")
		other := sidecar("other", servers)
		behaviour.ExpectActive(ctx, other)
	}, SpecTimeout(behaviour.Timeout))
})

var _ = Describe("The keys on the nodes", func() {
	It("begin with the prefix, or are the name of the lock with --bare-key", func(ctx SpecContext) {
		servers := nodes(3)
		prefixed := sidecar("prefixed", servers)
		bare := sidecar("bare", servers, "--bare-key")
		other := sidecar("other-prefix", servers, "--key-prefix=elsewhere:")
		for _, c := range []*sidecartest.Sidecar{prefixed, bare, other} {
			behaviour.ExpectActive(ctx, c)
			expectVotes(ctx, c, 3)
		}
		for _, n := range servers {
			Expect(n.Client().Keys(ctx, "*").Val()).To(ConsistOf(
				"podlease:orders", "orders", "elsewhere:orders",
				"podlease:orders:fence", "elsewhere:orders:fence"))
			ttl := n.Client().PTTL(ctx, "podlease:orders").Val()
			Expect(ttl).To(And(BeNumerically(">", 0), BeNumerically("<=", sidecartest.LongTTL)))
		}
		prefixed.Terminate()
		Expect(prefixed.ExitCode(ctx)).To(BeZero())
		for _, n := range servers {
			Expect(exists(ctx, n, "podlease:orders")).To(BeFalse(), "the key was not released")
			Expect(exists(ctx, n, "podlease:orders:fence")).To(BeTrue(), "the counter of tokens must outlive the term")
		}
	}, SpecTimeout(behaviour.Timeout))

	It("do not change while another Redlock client holds them", func(ctx SpecContext) {
		servers := nodes(3)
		for _, n := range servers {
			Expect(n.Client().SetNX(ctx, "orders", "token of another client", 12*time.Second).Err()).To(Succeed())
		}
		c := sidecar("candidate", servers, "--bare-key")
		expectStandby(ctx, c, "held by another Redlock client")
		expectInactive(ctx, c, time.Second)
		for _, n := range servers {
			Expect(n.Client().Get(ctx, "orders").Val()).To(Equal("token of another client"))
		}
		behaviour.ExpectActive(ctx, c)
	}, SpecTimeout(behaviour.Timeout))
})

func exists(ctx SpecContext, n *redistest.Server, key string) bool {
	GinkgoHelper()
	count, err := n.Client().Exists(ctx, key).Result()
	Expect(err).NotTo(HaveOccurred())
	return count > 0
}

// The lease outlasts the spec, so only the release lets the standby become active.
var _ = It("With TLS, a holder that exits during a stall of Redis still releases", func(ctx SpecContext) {
	ca := redistest.NewCA(GinkgoTB())
	n := nodes(1, redistest.WithTLS(ca))
	holder := sidecar("holder", n, "--tls-ca-file="+ca.File, "--stop-budget=100ms")
	behaviour.ExpectActive(ctx, holder)
	standby := sidecar("standby", n, "--tls-ca-file="+ca.File)
	Eventually(standby.Leadership).WithContext(ctx).Should(HaveField("Holder", "holder"))
	timeouts := func() float64 {
		count, _, err := holder.Metric(ctx, "podlease_node_errors_total", `kind="timeout"`)
		Expect(err).NotTo(HaveOccurred())
		return count
	}

	before := timeouts()
	n[0].Freeze()
	Eventually(timeouts).WithContext(ctx).Should(BeNumerically(">", before), "a renewal is late")
	holder.Terminate()
	Expect(holder.ExitCode(ctx)).To(BeZero())
	n[0].Thaw()
	behaviour.ExpectActive(ctx, standby)
}, SpecTimeout(behaviour.Timeout))
