package admission_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	admissionv1 "k8s.io/api/admission/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/podlease/podlease/internal/base/processes"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// anonymous is a client without credentials that reaches the webhook's port.
var anonymous = &http.Client{
	Timeout:   20 * time.Second,
	Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
}

// forge returns an admission review that no API server has sent.
func forge(namespace string, object []byte) []byte {
	GinkgoHelper()
	review, err := json.Marshal(admissionv1.AdmissionReview{
		TypeMeta: metav1.TypeMeta{APIVersion: "admission.k8s.io/v1", Kind: "AdmissionReview"},
		Request: &admissionv1.AdmissionRequest{
			UID: "forged", Namespace: namespace, Operation: admissionv1.Create,
			Kind:   metav1.GroupVersionKind{Version: "v1", Kind: "Pod"},
			Object: runtime.RawExtension{Raw: object},
		},
	})
	Expect(err).NotTo(HaveOccurred())
	return review
}

// post sends a review to a replica, and returns the status code.
func post(ctx context.Context, r *replica, review []byte) (int, error) {
	url := fmt.Sprintf("https://127.0.0.1:%d/inject", r.webhook)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(review))
	if err != nil {
		return 0, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := anonymous.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	return response.StatusCode, nil
}

func marshal(object any) []byte {
	GinkgoHelper()
	raw, err := json.Marshal(object)
	Expect(err).NotTo(HaveOccurred())
	return raw
}

var _ = Describe("A forged admission review", func() {
	It("gives no rights, and copies no credentials", func(ctx SpecContext) {
		ns := namespace(ctx)
		labelled := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{
			Name: "podlease-default", Labels: map[string]string{"app.kubernetes.io/managed-by": "podlease-controller"},
		}}
		_, err := admin.CoreV1().Secrets(ns).Create(ctx, labelled, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		forged := pod("fencing", "kubernetes")
		forged.Spec.ServiceAccountName = "coredns"
		Expect(post(ctx, runningReplicas()[0], forge(ns, marshal(forged)))).To(Equal(http.StatusOK))
		Consistently(func(g Gomega) {
			bindings, err := admin.RbacV1().RoleBindings(ns).List(ctx, metav1.ListOptions{})
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(bindings.Items).To(BeEmpty())
			secret, err := admin.CoreV1().Secrets(ns).Get(ctx, "podlease-default", metav1.GetOptions{})
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(secret.Data).To(BeEmpty())
		}, "1s").Should(Succeed())
	})

	DescribeTable("is refused before it costs much",
		func(ctx SpecContext, object func() []byte) {
			review := forge(namespace(ctx), object())
			r := runningReplicas()[0]
			before := processorTime(r.process.PID())
			status, err := post(ctx, r, review)
			Expect(err).NotTo(HaveOccurred())
			took := processorTime(r.process.PID()) - before
			AddReportEntry("processor time", took.String())
			Expect(took).To(BeNumerically("<", time.Second))
			Expect(status).To(Or(Equal(http.StatusBadRequest), Equal(http.StatusRequestEntityTooLarge)))
		},
		Entry("with a quantity of a hundred million digits", func() []byte {
			return []byte(`{"spec":{"containers":[{"resources":{"limits":{"cpu":"12345678901234567890e99999999"}}}]}}`)
		}),
		Entry("with the quantity as a number", func() []byte {
			return []byte(`{"spec":{"containers":[{"resources":{"requests":{"cpu":12345678901234567890e99999999}}}]}}`)
		}),
		Entry("with a million containers", func() []byte {
			return []byte(`{"spec":{"containers":[0` + strings.Repeat(",0", 1<<20) + `]}}`)
		}),
		Entry("with many containers without fields", func() []byte {
			return []byte(`{"spec":{"containers":[null` + strings.Repeat(",null", 39000) + `]}}`)
		}),
		Entry("with 6 MiB", func() []byte {
			return []byte(`{"metadata":{"name":"` + strings.Repeat("x", 6<<20) + `"}}`)
		}),
	)

	It("does not delay the Pods of other clients, even in large numbers", Serial, func(ctx SpecContext) {
		ns := namespace(ctx)
		admitted(ctx, ns, pod())
		costly := forge(ns, []byte(`{"metadata":{"annotations":{"podlease.io/inject":"true"}},"spec":{"containers":[0`+
			strings.Repeat(",0", 7000)+`]}}`))
		flood, stop := context.WithCancel(ctx)
		var senders sync.WaitGroup
		for _, r := range runningReplicas() {
			for range 30 {
				senders.Go(func() {
					for flood.Err() == nil {
						_, _ = post(flood, r, costly)
					}
				})
			}
		}
		var slowest time.Duration
		for range 10 {
			start := time.Now()
			admitted(ctx, ns, pod())
			slowest = max(slowest, time.Since(start))
		}
		stop()
		senders.Wait()
		AddReportEntry("slowest admission during the flood", slowest.String())
		for _, r := range runningReplicas() {
			// At the chart's limit, the kernel drops the pages of the program's file, and kills only for the others.
			peak := kibibytes(residentKiB(r.process.PID())) - kibibytes(processes.Status(r.process.PID(), "RssFile"))
			AddReportEntry("peak resident KiB without files", peak)
			Expect(peak).To(BeNumerically("<", 128<<10))
		}
	})
})

// processorTime returns how long a process has computed. Other work on the machine does not count.
func processorTime(pid int) time.Duration {
	GinkgoHelper()
	clock := int32(^pid<<3 | 2) // as clock_getcpuclockid(3) returns it on Linux
	var used unix.Timespec
	Expect(unix.ClockGettime(clock, &used)).To(Succeed())
	return time.Duration(used.Nano())
}

func kibibytes(text string) (n int) {
	GinkgoHelper()
	_, err := fmt.Sscanf(text, "%d kB", &n)
	Expect(err).NotTo(HaveOccurred())
	return n
}

var _ = Describe("The first Pod of a namespace", func() {
	// No timer reconciles a new namespace within the timeout: the controller must react to the Pod.
	It("soon finds the rights and the credentials that it needs", func(ctx SpecContext) {
		var slowest time.Duration
		for range 20 {
			ns := namespace(ctx)
			admitted(ctx, ns, pod("fencing", "kubernetes"))
			start := time.Now()
			Eventually(func(g Gomega) {
				_, err := admin.CoreV1().Secrets(ns).Get(ctx, "podlease-default", metav1.GetOptions{})
				g.Expect(err).NotTo(HaveOccurred())
				for _, role := range []string{defaultRole, "podlease-sidecar-leases"} {
					_, err = admin.RbacV1().RoleBindings(ns).Get(ctx, role, metav1.GetOptions{})
					g.Expect(err).NotTo(HaveOccurred())
				}
			}).WithPolling(5 * time.Millisecond).Should(Succeed())
			slowest = max(slowest, time.Since(start))
		}
		AddReportEntry("the slowest of 20 namespaces", slowest.String(), ReportEntryVisibilityAlways)
	})
})

// refusedByPolicy reports whether an admission policy has refused a request.
func refusedByPolicy(err error) bool {
	return err != nil && strings.Contains(err.Error(), "ValidatingAdmissionPolicy 'podlease-controller'")
}

var _ = Describe("A stolen token of a sidecar", func() {
	It("can change only the role of its own Pod", func(ctx SpecContext) {
		ns := namespace(ctx)
		own, other := admitted(ctx, ns, pod()), admitted(ctx, ns, pod())
		thief := as(ctx, ns, "default", own)
		Eventually(func() error { return patchStatus(ctx, thief, own, becomeActive) }).Should(Succeed())
		Expect(patchStatus(ctx, thief, other, token7)).NotTo(Succeed())
		Expect(patchStatus(ctx, thief, own, `{"metadata":{"labels":{"app":"x"}}}`)).NotTo(Succeed())
		Expect(patchStatus(ctx, thief, own, `{"status":{"phase":"Failed"}}`)).NotTo(Succeed())
		_, err := thief.CoreV1().Secrets(ns).Get(ctx, "podlease-default", metav1.GetOptions{})
		Expect(err).To(MatchError(ContainSubstring("forbidden")))
	})
})

var _ = Describe("An injected sidecar", func() {
	It("keeps its files from the app", func(ctx SpecContext) {
		p := pod()
		p.Spec.AutomountServiceAccountToken = new(false)
		stored := admitted(ctx, namespace(ctx), p)
		Expect(sidecar(stored).VolumeMounts).To(ContainElements(
			HaveField("Name", "podlease-redis"), HaveField("Name", "podlease-token")))
		Expect(stored.Spec.Containers[0].VolumeMounts).To(BeEmpty())
	})
})

var _ = Describe("A stolen token of the controller", Ordered, ContinueOnFailure, func() {
	var ns string
	var own *corev1.Pod
	var thief *kubernetes.Clientset

	BeforeAll(func(ctx SpecContext) {
		ns = namespace(ctx)
		own = admitted(ctx, ns, pod())
		thief = as(ctx, system, "podlease-controller", nil)
	})

	secret := func(name string, of corev1.SecretType) *corev1.Secret {
		return &corev1.Secret{Type: of, Data: map[string][]byte{"a": []byte("b")}, ObjectMeta: metav1.ObjectMeta{
			Name: name, Annotations: map[string]string{"kubernetes.io/service-account.name": "default"},
		}}
	}

	DescribeTable("creates only Secrets with a copy of credentials",
		func(ctx SpecContext, where func() string, name string, of corev1.SecretType) {
			_, err := thief.CoreV1().Secrets(where()).Create(ctx, secret(name, of), metav1.CreateOptions{})
			Expect(refusedByPolicy(err)).To(BeTrue(), "%v", err)
		},
		Entry("a token of another account, under an allowed name", func() string { return namespaceForTokens },
			"podlease-default", corev1.SecretTypeServiceAccountToken),
		Entry("another name", func() string { return ns }, "other", corev1.SecretTypeOpaque),
		Entry("a token in its own namespace", func() string { return system },
			"podlease-redis-x", corev1.SecretTypeServiceAccountToken),
	)

	It("may copy the credentials into its own namespace, for the Pod of helm test", func(ctx SpecContext) {
		_, err := thief.CoreV1().Secrets(system).Create(ctx, secret("podlease-default", corev1.SecretTypeOpaque),
			metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		Expect(refusedByPolicy(err)).To(BeFalse(), "%v", err)
	})

	It("deletes only podlease's own Secrets and RoleBindings", func(ctx SpecContext) {
		other := namespace(ctx)
		Expect(objects.Create(ctx, &corev1.Secret{ObjectMeta: in(other, "podlease-default")})).To(Succeed())
		Expect(objects.Create(ctx, &rbacv1.RoleBinding{
			ObjectMeta: in(other, "podlease-sidecar"),
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "podlease-sidecar"},
		})).To(Succeed())
		dryRun := metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}
		err := thief.CoreV1().Secrets(other).Delete(ctx, "podlease-default", dryRun)
		Expect(refusedByPolicy(err)).To(BeTrue(), "%v", err)
		err = thief.RbacV1().RoleBindings(other).Delete(ctx, "podlease-sidecar", dryRun)
		Expect(refusedByPolicy(err)).To(BeTrue(), "%v", err)
		Eventually(dataOf(ctx, ns, "podlease-default")).ShouldNot(BeEmpty())
		Expect(thief.CoreV1().Secrets(ns).Delete(ctx, "podlease-default", dryRun)).To(Succeed())
		Eventually(thief.RbacV1().RoleBindings(ns).Delete).WithArguments(ctx, defaultRole, dryRun).Should(Succeed())
	})

	DescribeTable("writes only Roles with the rights of a sidecar for named Pods",
		func(ctx SpecContext, change func(*rbacv1.Role)) {
			Eventually(listedPods).WithArguments(ctx, ns).ShouldNot(BeEmpty())
			role, err := admin.RbacV1().Roles(ns).Get(ctx, defaultRole, metav1.GetOptions{})
			Expect(err).NotTo(HaveOccurred())
			role.ObjectMeta = metav1.ObjectMeta{Name: "podlease-pods-other"}
			roles, dryRun := thief.RbacV1().Roles(ns), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
			Expect(roles.Create(ctx, role, dryRun)).Error().NotTo(HaveOccurred())
			change(role)
			_, err = roles.Create(ctx, role, dryRun)
			Expect(refusedByPolicy(err)).To(BeTrue(), "%v", err)
		},
		Entry("another name", func(r *rbacv1.Role) { r.Name = "other" }),
		Entry("all Pods", func(r *rbacv1.Role) { r.Rules[0].ResourceNames = nil }),
		Entry("another verb", func(r *rbacv1.Role) { r.Rules[0].Verbs = []string{"patch", "update"} }),
		Entry("one more rule", func(r *rbacv1.Role) {
			r.Rules = append(r.Rules, rbacv1.PolicyRule{
				APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list"},
			})
		}),
		Entry("no mark for the sidecar's policy", func(r *rbacv1.Role) { r.Rules = r.Rules[:2] }),
		Entry("a mark that never applies", func(r *rbacv1.Role) { r.Rules[2].ResourceNames = []string{"x"} }),
	)

	It("changes no Role or RoleBinding of a user", func(ctx SpecContext) {
		const name = "podlease-pods-mine"
		grant(ctx, ns, "mine", name, []string{"pods"}, []string{"get"})
		Eventually(listedPods).WithArguments(ctx, ns).ShouldNot(BeEmpty())
		role, err := admin.RbacV1().Roles(ns).Get(ctx, defaultRole, metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		role.ObjectMeta = metav1.ObjectMeta{Name: name, Labels: role.Labels}
		binding, err := admin.RbacV1().RoleBindings(ns).Get(ctx, name, metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		binding.Labels = role.Labels
		refused := MatchError(refusedByPolicy, "refusedByPolicy")
		_, err = thief.RbacV1().Roles(ns).Update(ctx, role, metav1.UpdateOptions{})
		Expect(err).To(refused)
		Expect(thief.RbacV1().Roles(ns).Delete(ctx, name, metav1.DeleteOptions{})).To(refused)
		_, err = thief.RbacV1().RoleBindings(ns).Update(ctx, binding, metav1.UpdateOptions{})
		Expect(err).To(refused)
	})

	DescribeTable("binds a Role only to the ServiceAccount in its name",
		func(ctx SpecContext, subject rbacv1.Subject) {
			other := namespace(ctx)
			subject.Namespace = cmp.Or(subject.Namespace, other)
			Expect(objects.Create(ctx, &rbacv1.Role{ObjectMeta: in(other, defaultRole)})).To(Succeed())
			_, err := thief.RbacV1().RoleBindings(other).Create(ctx, &rbacv1.RoleBinding{
				ObjectMeta: in(other, defaultRole), Subjects: []rbacv1.Subject{subject},
				RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: defaultRole},
			}, metav1.CreateOptions{})
			Expect(refusedByPolicy(err)).To(BeTrue(), "%v", err)
		},
		Entry("a user", rbacv1.Subject{Kind: "User", Name: "default"}),
		Entry("another account", rbacv1.Subject{Kind: "ServiceAccount", Name: "other"}),
		Entry("another namespace", rbacv1.Subject{Kind: "ServiceAccount", Name: "default", Namespace: "default"}),
	)

	It("reads only its own Secrets", func(ctx SpecContext) {
		_, err := admin.CoreV1().Secrets(system).Create(ctx, secret("someone-elses", corev1.SecretTypeOpaque),
			metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		_, err = thief.CoreV1().Secrets(system).Get(ctx, "someone-elses", metav1.GetOptions{})
		Expect(err).To(MatchError(ContainSubstring("forbidden")))
		_, err = thief.CoreV1().Secrets(system).List(ctx, metav1.ListOptions{})
		Expect(err).To(MatchError(ContainSubstring("forbidden")))
	})

	DescribeTable("binds its two roles to ServiceAccounts of the namespace only",
		func(ctx SpecContext, name, role string, subject rbacv1.Subject) {
			subject.APIGroup = map[string]string{"User": rbacv1.GroupName}[subject.Kind]
			_, err := thief.RbacV1().RoleBindings(namespace(ctx)).Create(ctx, &rbacv1.RoleBinding{
				ObjectMeta: metav1.ObjectMeta{Name: name}, Subjects: []rbacv1.Subject{subject},
				RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
			}, metav1.CreateOptions{})
			Expect(refusedByPolicy(err)).To(BeTrue(), "%v", err)
		},
		Entry("another name", "other", "podlease-sidecar",
			rbacv1.Subject{Kind: "ServiceAccount", Name: "default", Namespace: "x"}),
		Entry("its own role", "podlease-sidecar", "podlease-controller", rbacv1.Subject{Kind: "User", Name: "eve"}),
		Entry("a user", "podlease-sidecar", "podlease-sidecar", rbacv1.Subject{Kind: "User", Name: "eve"}),
		Entry("another namespace", "podlease-sidecar", "podlease-sidecar",
			rbacv1.Subject{Kind: "ServiceAccount", Name: "default", Namespace: "default"}),
	)

	DescribeTable("changes only the authority of a webhook",
		func(ctx SpecContext, patch string) {
			_, err := thief.AdmissionregistrationV1().MutatingWebhookConfigurations().Patch(ctx, "podlease",
				types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
			Expect(refusedByPolicy(err)).To(BeTrue(), "%v", err)
		},
		Entry("the address",
			`{"webhooks":[{"name":"inject.podlease.io","clientConfig":{"url":"https://evil.example.com"}}]}`),
		Entry("the rules", `{"webhooks":[{"name":"inject.podlease.io","rules":[{"apiGroups":["*"],"apiVersions":["*"],`+
			`"resources":["*"],"operations":["*"]}]}]}`),
		Entry("the conditions", `{"webhooks":[{"name":"inject.podlease.io","matchConditions":null}]}`),
		Entry("the owner, so that Kubernetes deletes it", `{"metadata":{"ownerReferences":[{"apiVersion":"v1",`+
			`"kind":"Namespace","name":"gone","uid":"11111111-1111-1111-1111-111111111111"}]}}`),
		Entry("one more", `{"webhooks":[{"name":"x.example.com","clientConfig":{"url":"https://evil.example.com"},`+
			`"sideEffects":"None","admissionReviewVersions":["v1"]}]}`),
	)

	DescribeTable("changes only the fields of a Pod that podlease writes",
		func(ctx SpecContext, patch string) {
			err := patchStatus(ctx, thief, own, patch)
			Expect(refusedByPolicy(err)).To(BeTrue(), "%v", err)
		},
		Entry("a label", `{"metadata":{"labels":{"app":"x"}}}`),
		Entry("the active role", `{"metadata":{"labels":{"podlease.io/role":"active"}}}`),
		Entry("an annotation", `{"metadata":{"annotations":{"example.com/x":"y"}}}`),
		Entry("the phase", `{"status":{"phase":"Failed"}}`),
		Entry("its readiness", `{"status":{"conditions":[{"type":"Ready","status":"False"}]}}`),
	)

	It("deletes only the Pods of sets that ask for podlease exec and lack the sidecar", func(ctx SpecContext) {
		remove := func(p *corev1.Pod) error {
			return thief.CoreV1().Pods(ns).Delete(ctx, p.Name, metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
		}
		worker := newRevisionSet(ctx, ns, "1", "mode", "worker")
		Expect(remove(worker.missedPod(ctx))).To(Succeed())
		Expect(remove(newRevisionSet(ctx, ns, "2", "on-loss", "exec").missedPod(ctx))).To(Succeed())

		changed := func(p *corev1.Pod, change func()) *corev1.Pod {
			change()
			Expect(objects.Update(ctx, p)).To(Succeed())
			return p
		}
		orphan, ofJob, declined, labelled := worker.missedPod(ctx), worker.missedPod(ctx), worker.missedPod(ctx),
			newRevisionSet(ctx, ns, "3").newPod(ctx)
		for name, p := range map[string]*corev1.Pod{
			"with the sidecar":      worker.newPod(ctx),
			"without podlease exec": newRevisionSet(ctx, ns, "4", "mode", "ask").missedPod(ctx),
			"without an owner":      changed(orphan, func() { orphan.OwnerReferences = nil }),
			"of a Job":              changed(ofJob, func() { ofJob.OwnerReferences[0].Kind = "Job" }),
			"that declines":         changed(declined, func() { declined.Labels["podlease.io/inject"] = "false" }),
			"of another program": changed(labelled, func() {
				labelled.Labels["app.kubernetes.io/managed-by"] = "podlease-controller"
			}),
		} {
			Expect(remove(p)).To(MatchError(ContainSubstring("may delete only Pods")), "a Pod "+name)
		}
		Expect(admin.CoreV1().Pods(ns).DeleteCollection(ctx, metav1.DeleteOptions{},
			metav1.ListOptions{LabelSelector: "pod-template-hash"})).To(Succeed(), "other specs count such Pods")
	})

	It("changes no Pod without the sidecar", func(ctx SpecContext) {
		plain, err := create(ctx, ns, plainPod())
		Expect(err).NotTo(HaveOccurred())
		err = patchStatus(ctx, thief, plain, `{"metadata":{"annotations":{"podlease.io/step-down":"now"}}}`)
		Expect(refusedByPolicy(err)).To(BeTrue(), "%v", err)
	})
})

// namespaceForTokens is a namespace without injected Pods, such as kube-system.
const namespaceForTokens = "kube-system"

var _ = Describe("The right to count fencing tokens", func() {
	lease := func(name string) *coordinationv1.Lease {
		return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: name}}
	}
	take := []byte(`{"spec":{"holderIdentity":"eve"}}`)

	It("covers no Lease of another program", func(ctx SpecContext) {
		ns := namespace(ctx)
		p := admitted(ctx, ns, pod("fencing", "kubernetes"))
		_, err := admin.CoordinationV1().Leases(ns).Create(ctx, lease("kube-scheduler"), metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		leases := as(ctx, ns, "default", p).CoordinationV1().Leases(ns)
		Eventually(func() error {
			_, err := leases.Create(ctx, lease("podlease-x"), metav1.CreateOptions{})
			return err
		}).Should(Succeed())
		_, err = leases.Patch(ctx, "podlease-x", types.MergePatchType, take, metav1.PatchOptions{})
		Expect(err).NotTo(HaveOccurred())
		_, err = leases.Create(ctx, lease("other"), metav1.CreateOptions{})
		Expect(err).To(MatchError(ContainSubstring("podlease-")))
		_, err = leases.Patch(ctx, "kube-scheduler", types.MergePatchType, take, metav1.PatchOptions{})
		Expect(err).To(MatchError(ContainSubstring("podlease-")))
		stored, err := admin.CoordinationV1().Leases(ns).Get(ctx, "kube-scheduler", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		stored.Spec.HolderIdentity = new("eve")
		_, err = leases.Update(ctx, stored, metav1.UpdateOptions{})
		Expect(err).To(MatchError(ContainSubstring("forbidden")))
	})

	It("covers no Lease of another program in a namespace without sidecars", func(ctx SpecContext) {
		ns := namespace(ctx)
		binding := &rbacv1.RoleBinding{
			ObjectMeta: in(ns, "podlease-sidecar-leases"),
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "podlease-sidecar-leases"},
			Subjects:   []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: ns, Name: "default"}},
		}
		Expect(objects.Create(ctx, binding)).To(Succeed())
		leases := as(ctx, ns, "default", nil).CoordinationV1().Leases(ns)
		Eventually(func() error {
			_, err := leases.Create(ctx, lease("podlease-x"), metav1.CreateOptions{})
			return err
		}).Should(Succeed())
		_, err := leases.Create(ctx, lease("other"), metav1.CreateOptions{})
		Expect(err).To(MatchError(ContainSubstring("podlease-")))
	})

	It("leaves alone the leader election of an app with rights of its own", func(ctx SpecContext) {
		ns := namespace(ctx)
		p := admitted(ctx, ns, pod("fencing", "kubernetes"))
		Expect(objects.Create(ctx, &rbacv1.Role{ObjectMeta: in(ns, "election"), Rules: []rbacv1.PolicyRule{{
			APIGroups: []string{"coordination.k8s.io"}, Resources: []string{"leases"},
			Verbs: []string{"get", "create", "update"},
		}}})).To(Succeed())
		Expect(objects.Create(ctx, &rbacv1.RoleBinding{
			ObjectMeta: in(ns, "election"), RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: "election"},
			Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: ns, Name: "default"}},
		})).To(Succeed())
		leases := as(ctx, ns, "default", p).CoordinationV1().Leases(ns)
		var own *coordinationv1.Lease
		Eventually(func() (err error) {
			own, err = leases.Create(ctx, lease("app"), metav1.CreateOptions{})
			return err
		}).Should(Succeed())
		own.Spec.HolderIdentity = new("app-1")
		_, err := leases.Update(ctx, own, metav1.UpdateOptions{})
		Expect(err).NotTo(HaveOccurred())
	})
})

var _ = Describe("With a fixed certificate authority", Serial, func() {
	It("the controller needs no right on webhook configurations", func(ctx SpecContext) {
		role, err := admin.RbacV1().ClusterRoles().Get(ctx, "podlease-controller", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		before := role.DeepCopy()
		role.Rules = slices.DeleteFunc(role.Rules, func(r rbacv1.PolicyRule) bool {
			return slices.Contains(r.APIGroups, "admissionregistration.k8s.io")
		})
		Expect(role.Rules).To(HaveLen(len(before.Rules) - 1))
		_, err = admin.RbacV1().ClusterRoles().Update(ctx, role, metav1.UpdateOptions{})
		Expect(err).NotTo(HaveOccurred())
		stopReplicas()
		ownCertificate(ctx)
		secret, err := admin.CoreV1().Secrets(system).Get(ctx, "own-webhook", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		configuration := webhookConfiguration(ctx)
		configuration.Webhooks[0].ClientConfig.CABundle = secret.Data["ca.crt"]
		_, err = admin.AdmissionregistrationV1().MutatingWebhookConfigurations().Update(ctx, configuration,
			metav1.UpdateOptions{})
		Expect(err).NotTo(HaveOccurred())

		r := startReplica(ctx, "--config="+controllerConfig("configuration: podlease", `configuration: ""`,
			"secretName: podlease-webhook", "secretName: own-webhook", "external: false", "external: true"))
		Eventually(func() error { _, err := create(ctx, namespace(ctx), pod()); return err }).Should(Succeed())
		Expect(r.process.Output()).NotTo(ContainSubstring("forbidden"))
		r.stop()

		role.Rules = before.Rules
		role.ResourceVersion = ""
		_, err = admin.RbacV1().ClusterRoles().Update(ctx, role, metav1.UpdateOptions{})
		Expect(err).NotTo(HaveOccurred())
		startReplicas(ctx)
		Eventually(func() error { _, err := create(ctx, namespace(ctx), pod()); return err }).Should(Succeed())
	})
})

var _ = Describe("Without the ValidatingWebhookConfiguration", Serial, func() {
	It("a new replica admits Pods, and gives its authority to a restored configuration", func(ctx SpecContext) {
		configurations := admin.AdmissionregistrationV1().ValidatingWebhookConfigurations()
		check, err := configurations.Get(ctx, "podlease", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		stopReplicas()
		Expect(objects.Delete(ctx, check)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) {
			check.ResourceVersion, check.UID, check.Webhooks[0].ClientConfig.CABundle = "", "", nil
			Expect(objects.Create(ctx, check)).To(Succeed())
			Eventually(configurations.Get).WithArguments(ctx, check.Name, metav1.GetOptions{}).
				Should(HaveField("Webhooks", HaveEach(HaveField("ClientConfig.CABundle", Not(BeEmpty())))))
		})

		for range 2 { // startReplicas would wait without a limit
			r := launchReplica(token(ctx, system, "podlease-controller", nil))
			r.endpoint.Store(true)
			Eventually(r.ready).WithContext(ctx).WithTimeout(timeout).Should(Succeed(), r.process.Output)
		}
		Eventually(create).WithArguments(ctx, namespace(ctx), pod()).
			Should(HaveField("Spec.InitContainers", Not(BeEmpty())))
	})
})

var _ = Describe("Pods with large annotations", Serial, func() {
	It("take little of the controller's memory", func(ctx SpecContext) {
		stopReplicas()
		startReplica(ctx)
		const pods = 150
		ns := namespace(ctx)
		before := kibibytes(residentKiB(runningReplicas()[0].process.PID()))
		large := strings.Repeat("x", 250<<10)
		for range pods {
			p := plainPod()
			p.Annotations = map[string]string{"podlease.io/inject": "false", "podlease.io/step-down": large}
			p.Labels = map[string]string{"podlease.io/injected": "true"}
			_, err := create(ctx, ns, p)
			Expect(err).NotTo(HaveOccurred())
		}
		cached := metricOf(ctx, runningReplicas()[0], "go_memstats_heap_inuse_bytes")
		AddReportEntry("heap with 150 Pods", fmt.Sprintf("%.0f MB", cached/1e6), ReportEntryVisibilityAlways)
		AddReportEntry("memory", fmt.Sprintf("%d KiB before, %s at most", before,
			residentKiB(runningReplicas()[0].process.PID())),
			ReportEntryVisibilityAlways)
		Eventually(metricOf).WithArguments(ctx, runningReplicas()[0], "go_memstats_heap_inuse_bytes").
			Should(BeNumerically("<", 30e6))
		Expect(admin.CoreV1().Pods(ns).DeleteCollection(ctx, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))},
			metav1.ListOptions{})).To(Succeed())
		startReplica(ctx)
	})
})

func metricOf(ctx context.Context, r *replica, name string) float64 {
	GinkgoHelper()
	text, err := get(ctx, fmt.Sprintf("http://127.0.0.1:%d/metrics", r.metrics))
	Expect(err).NotTo(HaveOccurred())
	for line := range strings.Lines(text) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			var n float64
			_, err := fmt.Sscan(value, &n)
			Expect(err).NotTo(HaveOccurred())
			return n
		}
	}
	Fail("no metric " + name)
	return 0
}
