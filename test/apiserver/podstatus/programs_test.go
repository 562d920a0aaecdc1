package podstatus_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/podlease/podlease/internal/sidecar/leasetoken"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const ttl = 2 * time.Second

// workload is three Pods. Their sidecars run as processes of this machine.
type workload struct {
	*namespace
	redis    []string
	sidecars map[string]*sidecartest.Sidecar
	args     map[string][]string // the flags of each Pod's sidecar
}

func newWorkload(ctx context.Context, flags ...string) *workload {
	GinkgoHelper()
	w := &workload{
		namespace: newNamespace(ctx),
		redis:     redistest.URLs(redistest.Cluster(GinkgoTB(), 3)),
		sidecars:  map[string]*sidecartest.Sidecar{},
		args:      map[string][]string{},
	}
	for i := range 3 {
		w.add(ctx, fmt.Sprintf("orders-%d", i), flags...)
	}
	return w
}

func (w *workload) add(ctx context.Context, name string, flags ...string) {
	GinkgoHelper()
	w.addPod(ctx, w.createPod(ctx, name), flags...)
}

// addPod starts the sidecar of a Pod that exists.
func (w *workload) addPod(ctx context.Context, pod *corev1.Pod, flags ...string) {
	GinkgoHelper()
	name, info := pod.Name, GinkgoT().TempDir()
	writePodinfo(info, pod)
	runUntilSpecEnds(func(ctx context.Context) { kubelet(ctx, pod, info) })
	credentials := GinkgoT().TempDir()
	Expect(os.WriteFile(filepath.Join(credentials, "token"), []byte(w.token(ctx, pod)), 0o600)).To(Succeed())
	Expect(os.Symlink(server.CAFile(), filepath.Join(credentials, "ca.crt"))).To(Succeed())
	w.args[name] = append([]string{
		"--ttl=" + ttl.String(), "--publish=kubernetes", "--service-account-dir=" + credentials,
		"--pod-namespace=" + w.name, "--pod-name=" + name, "--pod-uid=" + string(pod.UID), "--podinfo-dir=" + info,
	}, flags...)
	w.start(name)
}

func (w *workload) start(name string) {
	GinkgoHelper()
	host, port, err := net.SplitHostPort(server.Addr())
	Expect(err).NotTo(HaveOccurred())
	w.sidecars[name] = program.Start(GinkgoTB(), sidecartest.Options{
		Name: name, Lock: w.name + "/orders", Redis: w.redis, Args: w.args[name],
		Env: []string{"KUBERNETES_SERVICE_HOST=" + host, "KUBERNETES_SERVICE_PORT=" + port},
	})
}

// active waits until a candidate that is not in except is active, and its Pod is labelled active.
func (w *workload) active(ctx context.Context, except ...string) string {
	GinkgoHelper()
	var found string
	Eventually(func(g Gomega) {
		found = ""
		for name, s := range w.sidecars {
			l, err := s.Leadership(ctx)
			if err == nil && l.Active {
				found = name
			}
		}
		g.Expect(found).NotTo(BeElementOf(append(except, "")))
		g.Expect(w.role(ctx, found)).To(Equal("active"))
	}).WithContext(ctx).Should(Succeed())
	return found
}

// kubelet updates the downward-API files of a Pod.
func kubelet(ctx context.Context, pod *corev1.Pod, dir string) {
	selector := metav1.ListOptions{FieldSelector: "metadata.name=" + pod.Name}
	for ctx.Err() == nil {
		events, err := admin.CoreV1().Pods(pod.Namespace).Watch(ctx, selector)
		if err != nil {
			time.Sleep(50 * time.Millisecond) // the API server does not run; a kubelet tries again
			continue
		}
		for e := range events.ResultChan() {
			if p, ok := e.Object.(*corev1.Pod); ok && e.Type != watch.Deleted {
				writePodinfo(dir, p)
			}
		}
	}
}

func writePodinfo(dir string, pod *corev1.Pod) {
	for name, values := range map[string]map[string]string{"annotations": pod.Annotations, "labels": pod.Labels} {
		var lines strings.Builder
		for k, v := range values {
			fmt.Fprintf(&lines, "%s=%q\n", k, v)
		}
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path+".new", []byte(lines.String()), 0o600); err == nil {
			_ = os.Rename(path+".new", path) // fails when the spec has ended
		}
	}
}

// watchRoles follows the role labels of the namespace until the spec ends.
func (ns *namespace) watchRoles() *kubetest.RoleWatch {
	roles, stop := kubetest.WatchRoles(admin, ns.name, "", nil)
	DeferCleanup(stop)
	return roles
}

var _ = Describe("Sidecars on a real API server and real Redis nodes", Serial, func() {
	var w *workload

	BeforeEach(func(ctx SpecContext) {
		w = newWorkload(ctx)
	}, NodeTimeout(timeout))

	It("hand over at each new step-down annotation, without two Pods labelled active", func(ctx SpecContext) {
		roles := w.watchRoles()
		for i := range 3 {
			old := w.active(ctx)
			patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"podlease.io/step-down":"%d"}}}`, i)
			_, err := admin.CoreV1().Pods(w.name).Patch(ctx, old, types.MergePatchType, patch, metav1.PatchOptions{})
			Expect(err).NotTo(HaveOccurred())
			w.active(ctx, old)
			_, err = w.sidecars[old].Post(ctx, "/v1/resume")
			Expect(err).NotTo(HaveOccurred())
		}

		Expect(roles.Terms()).To(BeNumerically(">=", 3), "the watch did not show all hand-overs")
		Expect(roles.Doubles()).To(BeEmpty())
	}, SpecTimeout(2*timeout))

	It("hand over on SIGTERM, without two Pods labelled active", func(ctx SpecContext) {
		roles := w.watchRoles()
		first := w.active(ctx)
		w.sidecars[first].Terminate()
		Expect(w.sidecars[first].ExitCode(ctx)).To(BeZero())
		Expect(w.role(ctx, first)).To(Equal("standby"))
		delete(w.sidecars, first)
		w.active(ctx, first)
		Expect(roles.Doubles()).To(BeEmpty())
	}, SpecTimeout(timeout))

	It("publish standby first when they restart after a crash", func(ctx SpecContext) {
		roles := w.watchRoles()
		old := w.active(ctx)
		w.sidecars[old].Crash()
		w.start(old)
		Eventually(w.role).WithArguments(ctx, old).Should(Equal("standby"))
		w.active(ctx)
		Expect(roles.Doubles()).To(BeEmpty())
	}, SpecTimeout(timeout))

	It("keep the term while the API server is frozen, and update the labels afterwards", func(ctx SpecContext) {
		old := w.active(ctx)
		term, err := w.sidecars[old].Leadership(ctx)
		Expect(err).NotTo(HaveOccurred())
		Expect(server.FreezeAPI()).To(Succeed())
		DeferCleanup(server.ThawAPI)
		Consistently(func() (string, error) {
			l, err := w.sidecars[old].Leadership(ctx)
			return l.Term, err
		}).WithContext(ctx).WithTimeout(2 * ttl).Should(Equal(term.Term))

		_, err = w.sidecars[old].Post(ctx, "/v1/step-down?for=1h")
		Expect(err).NotTo(HaveOccurred())
		var now string
		Eventually(func() string {
			for name, s := range w.sidecars {
				if l, err := s.Leadership(ctx); err == nil && l.Active {
					now = name
				}
			}
			return now
		}).WithContext(ctx).ShouldNot(BeElementOf("", old))
		Expect(server.ThawAPI()).To(Succeed())
		Eventually(w.role).WithContext(ctx).WithArguments(ctx, old).Should(Equal("standby"))
		Eventually(w.role).WithContext(ctx).WithArguments(ctx, w.active(ctx)).Should(Equal("active"))
		Eventually(func() (float64, error) {
			in, _, err := w.sidecars[old].Metric(ctx, "podlease_label_in_sync")
			return in, err
		}).WithContext(ctx).Should(Equal(1.0))
	}, SpecTimeout(2*timeout))

	It("are unready, and say why, while another cluster holds their lock", func(ctx SpecContext) {
		w.active(ctx)
		for name := range w.sidecars {
			w.sidecars[name].Terminate()
			Expect(w.sidecars[name].ExitCode(ctx)).To(BeZero())
			delete(w.sidecars, name)
		}
		w.add(ctx, "staging", "--cluster-id=0ddba11f")
		w.active(ctx)
		w.add(ctx, "neighbour", "--cluster-id=0ddba11f")
		w.add(ctx, "production", "--cluster-id=12345678")
		readiness := func(name string) (int, error) {
			reply, err := w.sidecars[name].Get(ctx, "/readyz")
			return reply.Status, err
		}

		Eventually(func() (*corev1.EventList, error) {
			return admin.CoreV1().Events(w.name).List(ctx, metav1.ListOptions{FieldSelector: "reason=OtherCluster"})
		}).WithContext(ctx).Should(HaveField("Items", ConsistOf(And(
			HaveField("InvolvedObject.Name", "production"), HaveField("Message", ContainSubstring("staging@0ddba11f"))))))
		Expect(readiness("production")).To(Equal(http.StatusServiceUnavailable))
		Eventually(readiness).WithArguments("neighbour").Should(Equal(http.StatusOK))

		w.sidecars["neighbour"].Terminate()
		w.sidecars["staging"].Terminate()
		Eventually(readiness).WithArguments("production").Should(Equal(http.StatusOK))
	}, SpecTimeout(timeout))

	It("do not contend while an annotation pauses them", func(ctx SpecContext) {
		old := w.active(ctx)
		pause := func(value string) {
			GinkgoHelper()
			patch := []byte(`{"metadata":{"annotations":{"podlease.io/paused":` + value + `}}}`)
			_, err := admin.CoreV1().Pods(w.name).Patch(ctx, old, types.MergePatchType, patch, metav1.PatchOptions{})
			Expect(err).NotTo(HaveOccurred())
		}
		reason := func() (string, error) {
			l, err := w.sidecars[old].Leadership(ctx)
			return l.Reason, err
		}
		pause(`"true"`)
		Eventually(reason).WithContext(ctx).Should(Equal("paused by the annotation podlease.io/paused"))
		w.active(ctx, old)
		pause("null")
		Eventually(reason).WithContext(ctx).ShouldNot(HavePrefix("paused"))
	}, SpecTimeout(timeout))
})

var _ = Describe("Fencing tokens from a Lease object", func() {
	It("grow with every term, and need the API server only when a term begins", Serial, func(ctx SpecContext) {
		w := newWorkload(ctx, "--fencing=kubernetes")
		Consistently(func(g Gomega) { // without the right to change the Lease, no candidate is active
			for _, s := range w.sidecars {
				l, err := s.Leadership(ctx)
				g.Expect(err).NotTo(HaveOccurred())
				g.Expect(l.Active).To(BeFalse())
			}
		}).WithContext(ctx).WithTimeout(ttl).Should(Succeed())
		w.bindLeases(ctx)
		var last uint64
		for range 3 {
			name := w.active(ctx)
			l, err := w.sidecars[name].Leadership(ctx)
			Expect(err).NotTo(HaveOccurred())
			Expect(l.FencingToken).To(BeNumerically(">", last))
			last = l.FencingToken
			object := leasetoken.LeaseName(w.name + "/orders")
			lease, err := admin.CoordinationV1().Leases(w.name).Get(ctx, object, metav1.GetOptions{})
			Expect(err).NotTo(HaveOccurred())
			Expect(lease.Annotations).To(HaveKeyWithValue("podlease.io/fencing-token", strconv.FormatUint(last, 10)))
			Expect(*lease.Spec.HolderIdentity).To(Equal(name))
			_, err = w.sidecars[name].Post(ctx, "/v1/step-down?for=1s")
			Expect(err).NotTo(HaveOccurred())
			w.active(ctx, name)
		}
		name := w.active(ctx)
		before, err := w.sidecars[name].Leadership(ctx)
		Expect(err).NotTo(HaveOccurred())
		Expect(server.FreezeAPI()).To(Succeed())
		DeferCleanup(server.ThawAPI)
		Consistently(func() (string, error) {
			l, err := w.sidecars[name].Leadership(ctx)
			return l.Term, err
		}).WithContext(ctx).WithTimeout(2 * ttl).Should(Equal(before.Term))
		Expect(server.ThawAPI()).To(Succeed())
	}, SpecTimeout(2*timeout))

	It("are unique", func(ctx SpecContext) {
		s := newNamespace(ctx)
		s.bindLeases(ctx)
		api := newClient(tokenFile(s.token(ctx, s.createPod(ctx, "orders-1"))))
		tokens := make(chan uint64, 100)
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() {
				defer GinkgoRecover()
				source, err := leasetoken.New(leasetoken.Config{API: api, Namespace: s.name, Lock: "orders"})
				Expect(err).NotTo(HaveOccurred())
				var last uint64
				for range 20 {
					var token uint64
					Eventually(func() (err error) { // Next may time out
						token, err = source.Next(ctx)
						return err
					}).WithContext(ctx).Should(Succeed())
					Expect(token).To(BeNumerically(">", last))
					last = token
					tokens <- token
				}
			})
		}
		all.Wait()
		close(tokens)
		seen := map[uint64]bool{}
		for token := range tokens {
			Expect(seen).NotTo(HaveKey(token))
			seen[token] = true
		}
		Expect(seen).To(HaveLen(100))
	}, SpecTimeout(timeout))
})
