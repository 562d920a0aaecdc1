package interop_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A worker of docs/snippets", func() {
	DescribeTable("does a step after each reply 200, and stops after any other or none",
		func(ctx SpecContext, interpreter, snippet string) {
			active := program.Start(GinkgoTB(), sidecartest.Options{
				Name: "active", Lock: "orders", Redis: redistest.URLs(redistest.Cluster(GinkgoTB(), 1)), Args: []string{"--ttl=3s"},
			})
			behaviour.ExpectActive(ctx, active)
			f := newFront(active)
			withoutPodlease := startWorker(interpreter, snippet)
			proxy := httptest.NewServer(http.NotFoundHandler()) // a worker that asks it never works
			DeferCleanup(proxy.Close)
			steps := startWorker(interpreter, snippet, "PODLEASE_URL="+f.URL,
				"http_proxy="+proxy.URL, "no_proxy=", "NO_PROXY=", "NODE_USE_ENV_PROXY=1")
			Eventually(steps).WithContext(ctx).Should(BeNumerically(">=", 3))

			By("pausing the sidecar")
			Expect(active.Post(ctx, "/v1/pause")).To(HaveField("Status", http.StatusAccepted))
			f.expectStopped(ctx, steps)

			By("resuming it")
			before := steps()
			Expect(active.Post(ctx, "/v1/resume")).To(HaveField("Status", http.StatusAccepted))
			Eventually(steps).WithContext(ctx).Should(BeNumerically(">", before))

			By("leaving requests without a reply")
			f.silent.Store(true)
			f.expectStopped(ctx, steps)

			By("looking at a worker that has run all that time without PODLEASE_URL")
			Expect(withoutPodlease()).To(BeZero())
		},
		Entry("in Python", "python3", "worker.py", SpecTimeout(behaviour.Timeout)),
		Entry("in Node.js", "node", "worker.mjs", SpecTimeout(behaviour.Timeout)),
		Entry("in Java", "java", "Worker.java", SpecTimeout(behaviour.Timeout)),
	)
})

// startWorker runs a snippet, and returns a function that counts its steps.
func startWorker(interpreter, snippet string, env ...string) (steps func() int64) {
	GinkgoHelper()
	cmd := exec.Command(interpreter, "../../docs/snippets/"+snippet)
	cmd.Env = append(os.Environ(), env...)
	worker, err := child.Start(cmd)
	Expect(err).NotTo(HaveOccurred(), "make test-interop installs python3, node and java on Debian")
	DeferCleanup(worker.Kill)
	return func() int64 {
		Expect(worker.Ended()).To(BeNil(), worker.Output())
		return int64(strings.Count(worker.Output(), "one short step of the work\n"))
	}
}

// front forwards requests to a sidecar, and counts the replies.
type front struct {
	*httptest.Server
	yes, others atomic.Int64 // replies 200; others, or none
	silent      atomic.Bool  // whether requests get no reply
}

func newFront(s *sidecartest.Sidecar) *front {
	f := &front{}
	f.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f.silent.Load() {
			<-r.Context().Done() // the worker has given up
			f.others.Add(1)
			return
		}
		response, err := s.Do(r.Context(), r.Method, s.Addr, r.URL.Path)
		if err != nil {
			response.Status = http.StatusBadGateway
		}
		if response.Status == http.StatusOK {
			f.yes.Add(1)
		} else {
			f.others.Add(1)
		}
		w.WriteHeader(response.Status)
	}))
	DeferCleanup(f.Close)
	return f
}

// expectStopped waits until the worker has asked in vain several times. It must have done one step
// for each reply 200, and no more.
func (f *front) expectStopped(ctx SpecContext, steps func() int64) {
	GinkgoHelper()
	before := f.others.Load()
	Eventually(f.others.Load).WithContext(ctx).Should(BeNumerically(">=", before+3))
	Expect(steps()).To(BeNumerically("<=", f.yes.Load()), "the worker did a step without a reply 200")
	Eventually(steps).WithContext(ctx).Should(Equal(f.yes.Load()))
}
