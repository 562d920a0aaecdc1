package exec_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// followThrough is like follow, but each request to the control address first goes to see. If that
// returns false, the request fails.
func followThrough(s *sidecartest.Sidecar, see func(*http.Request) bool) []string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Control})
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !see(r) {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	DeferCleanup(func() { server.CloseClientConnections(); server.Close() })
	return []string{"--sidecar=http://" + s.Addr, "--sidecar-control=" + server.URL}
}

func asksForPermit(r *http.Request) bool { return r.URL.Path == "/v1/command/running" }

var _ = Describe("A permit", func() {
	It("is necessary: a command does not start while the control address fails", func(ctx SpecContext) {
		s := sidecar("only", nodes(1))
		behaviour.ExpectActive(ctx, s)
		c := newLockDir().start("job", sleeps, followThrough(s, func(r *http.Request) bool { return !asksForPermit(r) })...)
		Eventually(c.Output).WithContext(ctx).Should(MatchRegexp(`"error".*cannot start.*--sidecar-control`))
		Expect(c.readLog()).To(BeEmpty())
	}, SpecTimeout(behaviour.Timeout))

	It("ends, so a podlease exec that freezes before its keeper starts does not keep the lease", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(1)
		started, frozen := make(chan *command, 1), make(chan struct{})
		freeze := sync.OnceFunc(func() { _ = (<-started).Freeze(); close(frozen) })
		first := sidecar("first", redis, "--require-command", shortLease)
		started <- dir.start("old", sleeps, followThrough(first,
			func(r *http.Request) bool {
				if asksForPermit(r) {
					freeze()
				}
				return true
			})...)
		Eventually(frozen).WithContext(ctx).Should(BeClosed())
		dir.start("next", sleeps, contend("next", redis)...).expectReady(ctx)
		Eventually(first.Output).WithContext(ctx).
			Should(MatchRegexp("the term ends.*podlease exec does not answer|LeaderLost"))
	}, SpecTimeout(behaviour.Timeout))

	It("outlasts its connection, which the sidecar closes in a flood", func(ctx SpecContext) {
		p := startTwoPods(ctx, "--require-command", shortLease)
		Expect(p.old.Freeze()).To(Succeed())
		for range 300 {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.first.Control)
			Expect(err).NotTo(HaveOccurred())
			DeferCleanup(conn.Close)
		}
		_, _ = p.first.Post(ctx, "/v1/step-down?for=1m") // on a slow machine, the term has already ended
		p.expectHandOver(ctx)
	}, SpecTimeout(behaviour.Timeout))

	It("goes on while the keeper of a frozen podlease exec reports a process that it may not kill", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(1)
		first := sidecar("first", redis, "--require-command", shortLease)
		old := dir.startIn(belowSudo(), "old", givesUpRoot, follow(first)...)
		old.expectReady(ctx)
		Expect(old.Freeze()).To(Succeed())
		next := dir.start("next", sleeps, contend("next", redis)...)
		stepDown(ctx, first)
		Consistently(next.readLog).WithContext(ctx).WithTimeout(2 * ttl).Should(BeEmpty())
		old.killTree()
		next.expectReady(ctx)
	}, SpecTimeout(behaviour.Timeout))

	DescribeTable("delays no hand-over after its stop is confirmed", func(ctx SpecContext, inContainer bool) {
		dir, redis := newLockDir(), nodes(1)
		flags := []string{"--require-command", "--stop-budget=1s"}
		var wrapper []string
		if inContainer {
			wrapper = unshare(ctx, "--pid", "--fork", "--kill-child", "--mount-proc")
		}
		old := dir.startIn(wrapper, "old", ignoresSIGTERM, follow(sidecar("first", redis, flags...))...)
		old.expectReady(ctx)
		next := dir.start("next", sleeps, follow(sidecar("second", redis, flags...))...)
		pid := old.PID()
		if inContainer {
			pid = exectest.ChildrenOf(pid)[0]
		}
		Expect(syscall.Kill(pid, syscall.SIGKILL)).To(Succeed())
		next.expectReady(ctx)
	},
		Entry("by the keeper of a killed podlease exec", false, SpecTimeout(behaviour.Timeout)),
		Entry("by the kernel, for a killed container", true, SpecTimeout(behaviour.Timeout)),
	)
})

var _ = It("A command gets its stop signal in a drain, also after another signal", func(ctx SpecContext) {
	s := sidecar("only", nodes(1), "--grace-period=1h")
	c := newLockDir().start("job", pool, follow(s)...)
	c.expectPool(ctx)
	Expect(c.Signal(syscall.SIGUSR1)).To(Succeed())
	Eventually(c.signals).WithContext(ctx).ShouldNot(BeEmpty())
	Expect(s.Post(ctx, "/v1/drain")).Error().NotTo(HaveOccurred())
	Eventually(c.signals).WithContext(ctx).Should(Equal([]string{"first: USR1", "first: TERM"}))
	c.finish()
	Consistently(c.Done()).WithContext(ctx).WithTimeout(500*time.Millisecond).ShouldNot(BeClosed(), "it waits again")
}, SpecTimeout(behaviour.Timeout))

var _ = DescribeTable("A command with a wrong --sidecar-control runs under a permit of its own sidecar",
	func(ctx SpecContext, wrong func() string) {
		dir, redis := newLockDir(), nodes(1)
		s := sidecar("first", redis, "--require-command", "--grace-period=1h", shortBudget)
		old := dir.start("old", pool, "--sidecar=http://"+s.Addr, "--sidecar-control="+wrong())
		old.expectPool(ctx)
		stepDown(ctx, s)
		next := dir.start("next", sleeps, contend("next", redis)...)
		Consistently(next.readLog).WithContext(ctx).WithTimeout(2*stopBudget).Should(BeEmpty(), "the hand-over waits")
		old.finish()
		next.expectReady(ctx)
	},
	Entry("if that port is closed", func() string {
		gone := httptest.NewServer(http.NotFoundHandler())
		gone.Close()
		return gone.URL
	}, SpecTimeout(behaviour.Timeout)),
	Entry("if another program has that port", func() string {
		other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		DeferCleanup(other.Close)
		return other.URL
	}, SpecTimeout(behaviour.Timeout)),
	Entry("if another sidecar has that port", func() string {
		return "http://" + sidecar("other", nodes(1)).Control
	}, SpecTimeout(behaviour.Timeout)),
)
