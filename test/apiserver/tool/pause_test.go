package tool_test

import (
	"context"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/pauses"
	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("podlease pause", func() {
	It("returns when a slow app has stopped", func(ctx SpecContext) {
		ws := newWorkers(ctx, "slow-app")
		ws.stopTime = 3 * time.Second
		holder := ws.startHolder(ctx, "orders-a")
		ws.flags = []string{"--ttl=4s"} // a sidecar without a term confirms only a TTL after its start
		standby := ws.start(ctx, "orders-b")
		r := podlease(ctx, "pause", "slow-app/orders")
		holder.hasStopped()
		Expect(holder.journal.LongestStop()).To(Equal(ws.stopTime))
		Expect(standby.writes()).To(BeZero())
		Expect(r.code).To(BeZero(), r.stderr)
		Expect(r.stdout).To(ContainSubstring("no Pod of this lock is active"))
	}, SpecTimeout(timeout))

	It("fails while a kubelet misses the pause, and makes it look again", func(ctx SpecContext) {
		holder := newWorkers(ctx, "late-kubelet").startHolder(ctx, "orders-a")
		holder.losesUpdates.Store(true)
		code, stdout, stderr, err := tool.Run(ctx, []string{"PODLEASE_TIMEOUT=1ms"},
			"pause", "orders", "--kubeconfig="+kubeconfig(adminToken, holder.Namespace))
		holder.works(ctx)
		Expect(code, err).To(Equal(1), stdout)
		Expect(stdout).To(ContainSubstring("waiting for pod late-kubelet/orders-a"))
		Expect(stderr).To(ContainSubstring("pod late-kubelet/orders-a: the pause has not reached its sidecar"))
		Expect(annotation(ctx, holder.Namespace, holder.Name, "podlease.io/paused")).To(Equal("true"))

		holder.losesUpdates.Store(false)
		r := podlease(ctx, "pause", "late-kubelet/orders")
		holder.hasStopped()
		Expect(r.code).To(BeZero(), r.stderr)
	}, SpecTimeout(timeout))

	It("waits for the label and the grace period without pods/proxy, and warns", func(ctx SpecContext) {
		ws := newWorkers(ctx, "no-proxy")
		allow(ctx, ws.namespace, "default", rbacv1.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"pods", "configmaps"}, Verbs: []string{"list", "create", "patch"},
		})
		token, err := kubetest.Token(ctx, admin, ws.namespace, "default", nil)
		Expect(err).NotTo(HaveOccurred())
		ws.stopTime = time.Hour
		ws.flags = []string{"--grace-period=3s"}
		ws.change = func(p *corev1.Pod) {
			p.Spec.TerminationGracePeriodSeconds = new(int64(4))
			p.Spec.InitContainers[0].Args = append(p.Spec.InitContainers[0].Args, "--ttl=1s") // only the tool reads it
		}
		holder := ws.startHolder(ctx, "orders-a")
		r := podleaseAs(ctx, token, ws.namespace, "pause", "orders")
		holder.hasStopped()
		Expect(r.code).To(BeZero(), r.stderr)
		Expect(r.stderr).To(ContainSubstring("only the role label shows that the app has stopped in no-proxy/orders-a"))
		Expect(r.stdout).NotTo(ContainSubstring("no Pod of this lock is active"))
	}, SpecTimeout(timeout))
})

var _ = Describe("The record of a pause", func() {
	recorded := func(ctx context.Context, ns string) map[string]string {
		GinkgoHelper()
		m, err := admin.CoreV1().ConfigMaps(ns).Get(ctx, "podlease-paused", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		return m.Data
	}

	It("lasts until resume, which needs no Pod", func(ctx SpecContext) {
		ns := newNamespace(ctx, "pauses")
		for _, name := range []string{"web", "cart"} {
			pod{ns, name, name + "-a", "active", nil, nil}.create(ctx)
			Expect(podlease(ctx, "pause", "--timeout=0s", "-n", ns, name).stderr).To(BeEmpty())
		}
		Expect(recorded(ctx, ns)).To(ConsistOf("pauses/web", "pauses/cart"))
		Expect(podlease(ctx, "resume", "pauses/cart").code).To(BeZero())
		Expect(recorded(ctx, ns)).To(Equal(map[string]string{pauses.Key("pauses/web"): "pauses/web"}))
		Expect(admin.CoreV1().Pods(ns).Delete(ctx, "web-a", *metav1.NewDeleteOptions(0))).To(Succeed())
		Expect(podlease(ctx, "resume", "-n", ns, "web").stdout).To(Equal("lock pauses/web resumed: it has no Pods now\n"))
		Expect(recorded(ctx, ns)).To(BeEmpty())
	}, SpecTimeout(timeout))

	It("ends by its key, whatever value a user has given it", func(ctx SpecContext) {
		ns := newNamespace(ctx, "pauses-with-notes")
		_, err := admin.CoreV1().ConfigMaps(ns).Create(ctx, &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: pauses.ConfigMap},
			Data:       map[string]string{pauses.Key(ns + "/web"): "until the migration has ended"},
		}, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		r := podlease(ctx, "resume", "-n", ns, "web")
		Expect(r.code).To(BeZero(), r.stderr)
		Expect(recorded(ctx, ns)).To(BeEmpty())
	}, SpecTimeout(timeout))

	It("ends without the pause that keeps conflicting Pods apart", func(ctx SpecContext) {
		ns := newNamespace(ctx, "pauses-of-conflicts")
		pod{ns, "web", "web-a", "standby", nil, func(p *corev1.Pod) {
			p.Annotations["podlease.io/paused"], p.Annotations["podlease.io/conflict"] = "true", "other/web-b"
		}}.create(ctx)
		Expect(podlease(ctx, "resume", "-n", ns, "web").stdout).To(
			ContainSubstring(`stays paused, because Pod "other/web-b"`))
		Expect(annotation(ctx, ns, "web-a", "podlease.io/paused")).To(Equal("true"))
		Expect(annotation(ctx, ns, "web-a", "podlease.io/saved-paused")).To(Equal("false"))
	}, SpecTimeout(timeout))

	It("does not count as success while another cluster holds the lock", func(ctx SpecContext) {
		ns := newNamespace(ctx, "pauses-of-clusters")
		inWest := func(p *corev1.Pod) {
			p.Spec.InitContainers[0].Args = append(p.Spec.InitContainers[0].Args, "--cluster-name=west")
		}
		standby := answersAs("standby", "paused")
		standby.Identity, standby.Holder = "west/"+ns+"/web-a", "east/"+ns+"/web-b"
		pod{ns, "web", "web-a", "standby", standby, inWest}.create(ctx)
		r := podlease(ctx, "pause", "--timeout=0s", "-n", ns, "web")
		Expect(r.code).To(Equal(1))
		Expect(r.stdout).To(Equal("pod " + ns + "/web-a paused\n"))
		Expect(r.stderr).To(ContainSubstring("the Pods are paused, but east/%s/web-b holds lock", ns))
		Expect(recorded(ctx, ns)).To(ConsistOf(ns + "/web"))

		pod{ns, "cart", "cart-a", "active", nil, inWest}.create(ctx)
		r = podlease(ctx, "pause", "--timeout=0s", "-n", ns, "cart")
		Expect(r.code).To(BeZero())
		Expect(r.stdout).To(Equal("pod " + ns + "/cart-a paused\n"))
		Expect(r.stderr).To(ContainSubstring("a candidate in another cluster or namespace may hold lock"))
	}, SpecTimeout(timeout))

	It("is missing, with a warning, if the user may only patch Pods", func(ctx SpecContext) {
		ns := newNamespace(ctx, "pauses-of-pods")
		pod{ns, "web", "web-a", "active", nil, nil}.create(ctx)
		allow(ctx, ns, "default", rbacv1.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list", "patch"},
		})
		token, err := kubetest.Token(ctx, admin, ns, "default", nil)
		Expect(err).NotTo(HaveOccurred())
		var r result
		Eventually(ctx, func() int {
			r = podleaseAs(ctx, token, ns, "pause", "--timeout=0s", "web")
			return r.code
		}).Should(BeZero())
		Expect(r.stderr).To(ContainSubstring("the pause ends when Kubernetes creates a new Pod"))
		Expect(annotation(ctx, ns, "web-a", "podlease.io/paused")).To(Equal("true"))
		Expect(podleaseAs(ctx, token, ns, "resume", "web").code).To(BeZero())
		Expect(annotation(ctx, ns, "web-a", "podlease.io/paused")).To(Equal("false"))

		pod{ns, "web", "web-b", "standby", nil, func(p *corev1.Pod) {
			maps.Copy(p.Annotations, pauses.Annotations())
		}}.create(ctx)
		Expect(podleaseAs(ctx, token, ns, "resume", "web").stderr).To(ContainSubstring("remove the pause from ConfigMap"))
	}, SpecTimeout(timeout))
})
