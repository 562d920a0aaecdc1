package admission_test

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// machine renews the Lease of a node until the end of the spec, as a kubelet does.
type machine struct {
	name string
	dead atomic.Bool
}

func startMachine(ctx context.Context, name string, leaseSeconds int32) *machine {
	GinkgoHelper()
	m, leases := &machine{name: name}, admin.CoordinationV1().Leases(corev1.NamespaceNodeLease)
	_, err := leases.Create(ctx, &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: coordinationv1.LeaseSpec{LeaseDurationSeconds: &leaseSeconds},
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	var kubelet sync.WaitGroup
	kubelet.Go(func() {
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			if !m.dead.Load() {
				patch := fmt.Appendf(nil, `{"spec":{"renewTime":%q}}`, time.Now().UTC().Format(metav1.RFC3339Micro))
				_, _ = leases.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})
			}
		}, 200*time.Millisecond)
	})
	DeferCleanup(kubelet.Wait)
	return m
}

// forwarding creates a running Pod with a forwarder. It has no address, so it never answers.
func forwarding(ctx context.Context, ns, node, name string, pairs ...string) *corev1.Pod {
	GinkgoHelper()
	p := pod(append(pairs, "forward", "http", "lock", ns+"/web")...)
	p.Labels, p.Spec.NodeName = map[string]string{"app": "web", "name": name}, node
	p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
	p = admitted(ctx, ns, p)
	Expect(patchStatus(ctx, admin, p,
		`{"status":{"phase":"Running","initContainerStatuses":[{"name":"podlease-forwarder"}]}}`)).To(Succeed())
	return p
}

// readyForwarder is forwarding for a Pod that is Ready.
func readyForwarder(ctx context.Context, ns, node, name string, pairs ...string) *corev1.Pod {
	GinkgoHelper()
	p := forwarding(ctx, ns, node, name, pairs...)
	Expect(patchStatus(ctx, admin, p, `{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`)).To(Succeed())
	return p
}

// besideIstio adds Istio's native proxy, so podlease sends the sidecar's probes through it.
func besideIstio(p *corev1.Pod) *corev1.Pod {
	p.Spec.InitContainers = []corev1.Container{{
		Name: "istio-proxy", Image: "proxyv2", RestartPolicy: new(corev1.ContainerRestartPolicyAlways),
		Env: []corev1.EnvVar{{Name: "PROXY_CONFIG", Value: "{}"}},
	}}
	return p
}

// readiness returns a function that reads the status and the reason of a Pod's Ready condition.
func readiness(ctx context.Context, p *corev1.Pod) func() (string, error) {
	return func() (string, error) {
		now, err := admin.CoreV1().Pods(p.Namespace).Get(ctx, p.Name, metav1.GetOptions{})
		for _, c := range now.Status.Conditions {
			if c.Type == corev1.PodReady {
				return string(c.Status) + c.Reason, nil
			}
		}
		return "", err
	}
}

var _ = Describe("A machine without heartbeats", func() {
	It("loses its Ready Pods, except a holder, the last of a Service, and one that answers", func(ctx SpecContext) {
		ns := namespace(ctx)
		lives := startMachine(ctx, ns+"-a", 400)
		dies, cutOff := startMachine(ctx, ns+"-b", 24), startMachine(ctx, ns+"-c", 24)
		next, holder := readyForwarder(ctx, ns, lives.name, "next"), readyForwarder(ctx, ns, dies.name, "holder")
		activate(ctx, holder, 1)
		standby, last := readyForwarder(ctx, ns, dies.name, "standby"), readyForwarder(ctx, ns, dies.name, "last")
		Expect(objects.Create(ctx, &corev1.Service{ObjectMeta: in(ns, "last"), Spec: corev1.ServiceSpec{
			Selector: map[string]string{"name": "last"}, Ports: []corev1.ServicePort{{Port: 80}},
		}})).To(Succeed())
		port, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(port.Close)
		answering := readyForwarder(ctx, ns, cutOff.name, "answering",
			"http-port", strconv.Itoa(port.Addr().(*net.TCPAddr).Port))
		Expect(patchStatus(ctx, admin, answering, `{"status":{"podIP":"127.0.0.1"}}`)).To(Succeed())

		dies.dead.Store(true)
		cutOff.dead.Store(true)
		Consistently(readiness(ctx, standby), "8s").Should(Equal("True"), "no other Pod is known to be the holder")
		Expect(readiness(ctx, holder)()).To(Equal("True"))

		activate(ctx, next, 2)
		Eventually(readiness(ctx, standby)).Should(Equal("FalseMachineSilent"))
		Eventually(readiness(ctx, holder)).Should(Equal("FalseMachineSilent"))
		Eventually(eventsOf(ctx, standby)).Should(ContainElement(HavePrefix("MachineSilent: ")))

		Expect(patchStatus(ctx, admin, standby,
			`{"status":{"conditions":[{"type":"Ready","status":"True","reason":null}]}}`)).To(Succeed())
		Consistently(func(g Gomega) {
			for _, p := range []*corev1.Pod{next, last, answering, standby} {
				g.Expect(readiness(ctx, p)()).To(Equal("True"), p.Labels["name"])
			}
		}, "2500ms").Should(Succeed())
	})

	It("gets the role from a cordoned node only when it is back", func(ctx SpecContext) {
		ns := namespace(ctx)
		away := startMachine(ctx, ns+"-b", 24)
		on := func(node string) *corev1.Pod {
			p := pod("lock", ns+"/x")
			p.Spec.NodeName = node
			p = admitted(ctx, ns, p)
			reportRunning(ctx, p)
			return p
		}
		holder, standby := on(ns+"-a"), on(away.name)
		beginTerm(ctx, holder, time.Now())
		Expect(objects.Create(ctx, &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: ns + "-a"}, Spec: corev1.NodeSpec{Unschedulable: true},
		})).To(Succeed())
		asked := HaveKeyWithValue("podlease.io/step-down", "cordon/"+string(standby.UID))
		Eventually(annotationsOf(ctx, holder)).Should(asked)
		away.dead.Store(true)
		Eventually(annotationsOf(ctx, holder)).ShouldNot(Or(asked, HaveKey("podlease.io/lowered")))
		away.dead.Store(false)
		Eventually(annotationsOf(ctx, holder)).Should(asked)
	})
})

var _ = Describe("A replica that has lost the controller's Lease", Serial, func() {
	const lease = "podlease-controller"
	AfterEach(func(ctx SpecContext) {
		stopReplicas()
		Expect(admin.CoordinationV1().Leases(system).Delete(ctx, lease, metav1.DeleteOptions{})).To(Succeed())
		startReplicas(ctx)
	})

	It("does not repeat another replica's mark that a kubelet has undone", func(ctx SpecContext) {
		stopReplicas()
		only, ns := startReplica(ctx), namespace(ctx)
		activate(ctx, readyForwarder(ctx, ns, ns+"-a", "holder"), 1)
		Eventually(accountsWithPods).WithArguments(ctx, ns).Should(HaveLen(1), "only a leader binds it")

		startMachine(ctx, ns+"-a", 400)
		late := startMachine(ctx, ns+"-b", 40)
		undone := forwarding(ctx, ns, late.name, "undone")
		first := readyForwarder(ctx, ns, late.name, "first")
		late.dead.Store(true)
		taken := fmt.Appendf(nil, `{"spec":{"holderIdentity":"another","renewTime":%q}}`,
			time.Now().UTC().Format(metav1.RFC3339Micro))
		_, err := admin.CoordinationV1().Leases(system).Patch(ctx, lease, types.MergePatchType, taken, metav1.PatchOptions{})
		Expect(err).NotTo(HaveOccurred())
		Eventually(only.process.Output).Should(ContainSubstring("no longer the leader"))
		// Wait for the silence, because the replica forgets all marks with each heartbeat.
		Eventually(readiness(ctx, first)).Should(Equal("FalseMachineSilent"))

		for _, condition := range []string{`"False","reason":"MachineSilent"`, `"True","reason":null`} {
			Expect(patchStatus(ctx, admin, undone,
				`{"status":{"conditions":[{"type":"Ready","status":`+condition+`}]}}`)).To(Succeed())
		}
		later := readyForwarder(ctx, ns, late.name, "later")
		Eventually(readiness(ctx, later)).Should(Equal("FalseMachineSilent"), "the replica has checked the machine again")
		Consistently(readiness(ctx, undone), "1s").Should(Equal("True"))
	})
})

var _ = Describe("The token of the controller", func() {
	var ns string
	var controller *kubernetes.Clientset
	BeforeEach(func(ctx SpecContext) { ns, controller = namespace(ctx), as(ctx, system, "podlease-controller", nil) })

	It("changes the readiness only of a standby that other Pods replace, and only to not Ready", func(ctx SpecContext) {
		set := func(p *corev1.Pod, condition string) error {
			return patchStatus(ctx, controller, p, `{"status":{"conditions":[`+condition+`]}}`)
		}
		const ready, notReady = `{"type":"Ready","status":"True"}`, `{"type":"Ready","status":"False"}`
		refused := Satisfy(refusedByPolicy)
		standby, holder := readyForwarder(ctx, ns, "", "standby"), readyForwarder(ctx, ns, "", "holder")
		activate(ctx, holder, 1)
		Eventually(set).WithArguments(holder, notReady).Should(refused, "the holder")
		for _, p := range []*corev1.Pod{pod(), besideIstio(pod()), pod("readiness", "participating")} {
			without := admitted(ctx, ns, p)
			Expect(patchStatus(ctx, admin, without, `{"status":{"conditions":[`+ready+`]}}`)).To(Succeed())
			Expect(set(without, notReady)).To(refused, "a Pod without a forwarder")
		}
		for _, how := range []string{"active", "gate"} {
			for _, p := range []*corev1.Pod{pod("readiness", how), besideIstio(pod("readiness", how))} {
				gated := admitted(ctx, ns, p)
				Expect(patchStatus(ctx, admin, gated, `{"status":{"conditions":[`+ready+`]}}`)).To(Succeed())
				Expect(set(gated, notReady)).To(Succeed(), "a standby with readiness: %s, whose probe asks %s",
					how, sidecar(gated).ReadinessProbe.HTTPGet.Path)
			}
		}
		for _, other := range []string{
			`{"type":"Ready","status":"Unknown"}`, `{"type":"Ready","status":"True","reason":"Other"}`,
			`{"type":"Ready","$patch":"delete"}`, notReady + `,{"type":"ContainersReady","status":"False"}`,
		} {
			Expect(set(standby, other)).To(refused, other)
		}
		Expect(set(standby, `{"type":"podlease.io/command-works","status":"True"}`)).To(Succeed())
		Expect(set(standby, notReady)).To(Succeed())
		Expect(set(standby, ready)).To(refused, "the way back")
	})

	It("cannot change the annotation that allows a mark", func(ctx SpecContext) {
		for _, c := range []struct {
			pod   *corev1.Pod
			value string
		}{{pod(), `"active"`}, {pod("readiness", "none"), `"gate"`}, {pod("readiness", "active"), "null"}} {
			patch := `{"metadata":{"annotations":{"podlease.io/readiness":` + c.value + `}}}`
			Expect(patchStatus(ctx, controller, admitted(ctx, ns, c.pod), patch)).To(Satisfy(refusedByPolicy), patch)
		}
	})

	It("reads the Leases of nodes, and no others", func(ctx SpecContext) {
		leases, forbidden := controller.CoordinationV1().Leases, MatchError(ContainSubstring("forbidden"))
		_, err := leases(corev1.NamespaceNodeLease).Get(ctx, ns, metav1.GetOptions{})
		Expect(err).To(MatchError(ContainSubstring("not found")))
		_, err = leases(corev1.NamespaceNodeLease).Patch(ctx, ns, types.MergePatchType, []byte("{}"), metav1.PatchOptions{})
		Expect(err).To(forbidden)
		_, err = leases(ns).Get(ctx, ns, metav1.GetOptions{})
		Expect(err).To(forbidden)
	})
})
