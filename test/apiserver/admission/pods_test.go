package admission_test

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// pod returns a Pod that requests the sidecar. pairs contains a name and a value of each
// annotation.
func pod(pairs ...string) *corev1.Pod {
	p := plainPod()
	p.Annotations = map[string]string{"podlease.io/inject": "true"}
	for i := 0; i < len(pairs); i += 2 {
		p.Annotations["podlease.io/"+pairs[i]] = pairs[i+1]
	}
	return p
}

// lossActions returns the values of on-loss that the API server's version allows.
func lossActions() []string {
	GinkgoHelper()
	info, err := admin.Discovery().ServerVersion()
	Expect(err).NotTo(HaveOccurred())
	if version.MustParseGeneric(info.GitVersion).LessThan(version.MajorMinor(1, 36)) {
		return []string{"none", "exit", "exec"}
	}
	return []string{"none", "restart", "exit", "exec"}
}

// plainPod returns a Pod without podlease's keys that passes the Pod security standard restricted.
func plainPod() *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "orders-"},
		Spec: corev1.PodSpec{
			ServiceAccountName: "default",
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot: new(true), SeccompProfile: &corev1.SeccompProfile{Type: "RuntimeDefault"},
			},
			Containers: []corev1.Container{{
				Name: "app", Image: "app", Command: []string{"/app"},
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: new(false),
					Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
}

func create(ctx context.Context, namespace string, p *corev1.Pod) (*corev1.Pod, error) {
	return admin.CoreV1().Pods(namespace).Create(ctx, p, metav1.CreateOptions{})
}

// admitted creates a Pod, and checks that it has the sidecar.
func admitted(ctx context.Context, namespace string, p *corev1.Pod) *corev1.Pod {
	GinkgoHelper()
	stored, err := create(ctx, namespace, p)
	Expect(err).NotTo(HaveOccurred())
	last := stored.Spec.InitContainers[len(stored.Spec.InitContainers)-1]
	Expect(last.Name).To(Equal("podlease"))
	return stored
}

func sidecar(p *corev1.Pod) *corev1.Container {
	return &p.Spec.InitContainers[len(p.Spec.InitContainers)-1]
}

// accountsWith returns the ServiceAccounts that have a role in a namespace.
func accountsWith(ctx context.Context, namespace, role string) ([]string, error) {
	binding, err := admin.RbacV1().RoleBindings(namespace).Get(ctx, role, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	var out []string
	for _, s := range binding.Subjects {
		out = append(out, s.Name)
	}
	return out, nil
}

var _ = Describe("A Pod without podlease's keys", func() {
	It("does not reach the webhook, and is stored unchanged", func(ctx SpecContext) {
		ns := namespace(ctx)
		admitted(ctx, ns, pod()) // creates the counter of calls
		before, err := kubetest.WebhookCalls(ctx, admin)
		Expect(err).NotTo(HaveOccurred())
		declined := pod("inject", "false", "lock", "x/y")
		for _, p := range []*corev1.Pod{plainPod(), declined} {
			stored, err := create(ctx, ns, p)
			Expect(err).NotTo(HaveOccurred())
			Expect(stored.Spec.InitContainers).To(BeEmpty())
			Expect(stored.Spec.Containers).To(HaveLen(1))
			Expect(stored.Spec.Containers[0].Env).To(BeEmpty())
			Expect(stored.Labels).To(BeEmpty())
			Expect(equality.Semantic.DeepEqual(stored.Annotations, p.Annotations)).To(BeTrue())
		}
		Expect(kubetest.WebhookCalls(ctx, admin)).To(Equal(before))
	})
})

var _ = Describe("A Pod that asks for the sidecar", func() {
	It("gets the sidecar, and its namespace gets the RoleBinding and the Secret", func(ctx SpecContext) {
		ns := namespace(ctx)
		stored := admitted(ctx, ns, pod("ttl", "12s"))
		Expect(stored.Labels).To(HaveKeyWithValue("podlease.io/role", "standby"))
		Expect(stored.Annotations).To(HaveKeyWithValue("podlease.io/lock", ns+"/orders"))
		Expect(sidecar(stored).Args).To(ContainElements(
			"--ttl=12s", "--lock="+ns+"/orders", "--password-file=/etc/podlease/redis/password"))
		Eventually(accountsWithPods).WithArguments(ctx, ns).Should(ConsistOf("default"))
		Eventually(dataOf(ctx, ns, "podlease-default")).
			Should(And(HaveKey("username"), HaveKey("password"), HaveKey("ca.crt"), HaveLen(3)))
	})

	It("can change Lease objects only with fencing=kubernetes, and only in its namespace", func(ctx SpecContext) {
		ns := namespace(ctx)
		lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "podlease-x"}}
		plain := admitted(ctx, ns, pod())
		_, err := as(ctx, ns, "default", plain).CoordinationV1().Leases(ns).Create(ctx, lease, metav1.CreateOptions{})
		Expect(err).To(MatchError(ContainSubstring("forbidden")))
		p := pod("fencing", "kubernetes")
		p.Spec.ServiceAccountName = "counting"
		Expect(objects.Create(ctx, &corev1.ServiceAccount{ObjectMeta: in(ns, "counting")})).To(Succeed())
		stored := admitted(ctx, ns, p)
		Expect(sidecar(stored).Args).To(ContainElement("--fencing=kubernetes"))
		Eventually(accountsWith).WithArguments(ctx, ns, "podlease-sidecar-leases").Should(ConsistOf("counting"))
		c := as(ctx, ns, "counting", stored).CoordinationV1()
		Eventually(func() error {
			_, err := c.Leases(ns).Create(ctx, lease, metav1.CreateOptions{})
			return err
		}).Should(Succeed())
		_, err = c.Leases(ns).Get(ctx, lease.Name, metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		_, err = c.Leases(system).Get(ctx, "podlease-controller", metav1.GetOptions{})
		Expect(err).To(MatchError(ContainSubstring("forbidden")))
	})

	It("is not changed by a second admission", func(ctx SpecContext) {
		ns := namespace(ctx)
		for _, loss := range lossActions() {
			for _, readiness := range []string{"participating", "active", "gate", "none"} {
				first := admitted(ctx, ns, pod("on-loss", loss, "readiness", readiness))
				again := first.DeepCopy()
				again.ObjectMeta = metav1.ObjectMeta{GenerateName: "orders-", Labels: first.Labels, Annotations: first.Annotations}
				second := admitted(ctx, ns, again)
				Expect(equality.Semantic.DeepEqual(first.Spec, second.Spec)).To(BeTrue(),
					"on-loss=%s, readiness=%s:\n%v\n%v", loss, readiness, first.Spec, second.Spec)
				Expect(second.Annotations).To(Equal(first.Annotations))
			}
		}
	})

	It("changes nothing in its namespace on a dry run", func(ctx SpecContext) {
		ns := namespace(ctx)
		p, err := admin.CoreV1().Pods(ns).Create(ctx, pod(), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		Expect(err).NotTo(HaveOccurred())
		Expect(p.Spec.InitContainers).To(HaveLen(1))
		bindings, err := admin.RbacV1().RoleBindings(ns).List(ctx, metav1.ListOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(bindings.Items).To(BeEmpty())
		_, err = admin.CoreV1().Secrets(ns).Get(ctx, "podlease-default", metav1.GetOptions{})
		Expect(err).To(MatchError(ContainSubstring("not found")))
	})

	It("gives its ServiceAccount a RoleBinding, also with many Pods at once", func(ctx SpecContext) {
		ns := namespace(ctx)
		const accounts = 12
		errs := make(chan error, accounts)
		for n := range accounts {
			go func() {
				p := pod()
				p.Spec.ServiceAccountName = string(rune('a' + n))
				_, err := create(ctx, ns, p)
				errs <- err
			}()
		}
		for range accounts {
			Expect(<-errs).NotTo(HaveOccurred())
		}
		Eventually(accountsWithPods).WithArguments(ctx, ns).Should(HaveLen(accounts))
	})

	It("is refused with the name of a missing Secret if podlease does not copy it", func(ctx SpecContext) {
		ns := namespace(ctx)
		_, err := create(ctx, ns, pod("quorum", "own"))
		Expect(err).To(MatchError(And(
			ContainSubstring("Secret "+ns+"/podlease-own is missing"), ContainSubstring("inject.podlease.io"))))
		secret := &corev1.Secret{ObjectMeta: in(ns, "podlease-own"), Data: map[string][]byte{"password": []byte("x")}}
		Expect(objects.Create(ctx, secret)).To(Succeed())
		var stored *corev1.Pod
		Eventually(func() error { stored, err = create(ctx, ns, pod("quorum", "own")); return err }).Should(Succeed())
		Expect(sidecar(stored).Args).To(ContainElement("--password-file=/etc/podlease/redis/password"))
		Expect(sidecar(stored).Args).NotTo(ContainElement(ContainSubstring("--username-file")))
	})

	It("does not overwrite a Secret that podlease did not create", func(ctx SpecContext) {
		ns := namespace(ctx)
		data := map[string][]byte{"a": []byte("b")}
		Expect(objects.Create(ctx, &corev1.Secret{ObjectMeta: in(ns, "podlease-default"), Data: data})).To(Succeed())
		p := admitted(ctx, ns, pod())
		Eventually(eventsOf(ctx, p)).Should(ContainElement(And(HavePrefix("ObjectMissing: "),
			ContainSubstring("a Secret that podlease did not create has this name: delete that Secret"))))
		kept, err := admin.CoreV1().Secrets(ns).Get(ctx, "podlease-default", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(kept.Data).To(Equal(data))
	})

	It("can have the label instead of the annotation", func(ctx SpecContext) {
		p := plainPod()
		p.Labels = map[string]string{"podlease.io/inject": "true"}
		admitted(ctx, namespace(ctx), p)
	})

	It("passes the Pod security standards restricted and baseline", func(ctx SpecContext) {
		for _, level := range []string{"restricted", "baseline"} {
			ns := namespace(ctx, "pod-security.kubernetes.io/enforce", level)
			for _, loss := range []string{"none", "exec"} {
				admitted(ctx, ns, pod("on-loss", loss))
			}
		}
	})

	It("gets a sidecar that does not run as root, although the Pod does", func(ctx SpecContext) {
		p := pod()
		p.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsUser: new(int64(0))}
		Expect(sidecar(admitted(ctx, namespace(ctx), p)).SecurityContext.RunAsUser).To(HaveValue(BeEquivalentTo(65532)))
	})

	It("keeps the QoS class Guaranteed", func(ctx SpecContext) {
		p := pod()
		list := corev1.ResourceList{"cpu": resource.MustParse("1"), "memory": resource.MustParse("1Gi")}
		p.Spec.Containers[0].Resources = corev1.ResourceRequirements{Requests: list, Limits: list}
		Expect(admitted(ctx, namespace(ctx), p).Status.QOSClass).To(Equal(corev1.PodQOSGuaranteed))
	})

	It("fits a quota on requests and limits", func(ctx SpecContext) {
		ns := namespace(ctx)
		hard := corev1.ResourceList{}
		used := corev1.ResourceList{}
		for _, r := range []corev1.ResourceName{"requests.cpu", "requests.memory", "limits.cpu", "limits.memory"} {
			hard[r], used[r] = resource.MustParse("2Gi"), resource.MustParse("0")
		}
		quota := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "q"}, Spec: corev1.ResourceQuotaSpec{Hard: hard}}
		quota, err := admin.CoreV1().ResourceQuotas(ns).Create(ctx, quota, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		quota.Status = corev1.ResourceQuotaStatus{Hard: hard, Used: used}
		_, err = admin.CoreV1().ResourceQuotas(ns).UpdateStatus(ctx, quota, metav1.UpdateOptions{})
		Expect(err).NotTo(HaveOccurred())
		p := pod()
		Eventually(func() error { _, err := create(ctx, ns, p); return err }).
			Should(MatchError(ContainSubstring("must specify")))
		list := corev1.ResourceList{"cpu": resource.MustParse("1"), "memory": resource.MustParse("1Gi")}
		p.Spec.Containers[0].Resources = corev1.ResourceRequirements{Requests: list, Limits: list}
		admitted(ctx, ns, p)
		quota, err = admin.CoreV1().ResourceQuotas(ns).Get(ctx, "q", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(quota.Status.Used.Name("limits.cpu", resource.DecimalSI).String()).To(Equal("1100m"))
	})

	It("fits a LimitRange with annotations for CPU and memory", func(ctx SpecContext) {
		ns := namespace(ctx)
		limit := corev1.LimitRangeItem{
			Type:                 corev1.LimitTypeContainer,
			Min:                  corev1.ResourceList{"cpu": resource.MustParse("200m"), "memory": resource.MustParse("128Mi")},
			Max:                  corev1.ResourceList{"cpu": resource.MustParse("1"), "memory": resource.MustParse("1Gi")},
			MaxLimitRequestRatio: corev1.ResourceList{"cpu": resource.MustParse("1"), "memory": resource.MustParse("1")},
		}
		Expect(objects.Create(ctx, &corev1.LimitRange{
			ObjectMeta: in(ns, "l"), Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{limit}},
		})).To(Succeed())
		Eventually(func() error { _, err := create(ctx, ns, pod()); return err }).
			Should(MatchError(ContainSubstring("minimum cpu usage per Container is 200m")))
		admitted(ctx, ns, pod("cpu", "200m", "memory", "128Mi"))
	})

	It("keeps its settings for the process namespace and the token", func(ctx SpecContext) {
		p := pod()
		p.Spec.ShareProcessNamespace, p.Spec.AutomountServiceAccountToken = new(true), new(false)
		stored := admitted(ctx, namespace(ctx), p)
		Expect(*stored.Spec.ShareProcessNamespace).To(BeTrue())
		Expect(*stored.Spec.AutomountServiceAccountToken).To(BeFalse())
		Expect(stored.Spec.Containers[0].VolumeMounts).To(BeEmpty())
		Expect(sidecar(stored).VolumeMounts).To(ContainElement(
			HaveField("MountPath", "/var/run/secrets/kubernetes.io/serviceaccount")))
	})
})

// annotate returns a function that sets an annotation of podlease.
func annotate(name, value string) func(*corev1.Pod) {
	return func(p *corev1.Pod) { p.Annotations["podlease.io/"+name] = value }
}

var _ = Describe("A refusal", func() {
	DescribeTable("names the wrong value and the allowed ones",
		func(ctx SpecContext, change func(*corev1.Pod), parts ...string) {
			p := pod()
			change(p)
			_, err := create(ctx, namespace(ctx), p)
			Expect(err).To(HaveOccurred())
			for _, part := range append(parts, `admission webhook "inject.podlease.io" denied the request`) {
				Expect(err.Error()).To(ContainSubstring(part))
			}
		},
		Entry("inject", annotate("inject", "True"), "podlease.io/inject", `"True"`, `"true", "false"`),
		Entry("ttl", annotate("ttl", "x"), "podlease.io/ttl", `"x"`, "duration"),
		Entry("quorum", annotate("quorum", "us"), "podlease.io/quorum", `"us"`, `"copied", "default", "open", "own"`),
		Entry("lock", annotate("lock", "other/x"), "podlease.io/lock", "namespace"),
		Entry("host network", func(p *corev1.Pod) { p.Spec.HostNetwork = true }, "spec.hostNetwork"),
		Entry("Windows", func(p *corev1.Pod) {
			p.Spec.OS = &corev1.PodOS{Name: "windows"}
			p.Spec.SecurityContext, p.Spec.Containers[0].SecurityContext = nil, nil
		}, "Linux only"),
		Entry("port", func(p *corev1.Pod) {
			p.Spec.Containers[0].Ports = []corev1.ContainerPort{{ContainerPort: 8485}}
		}, "podlease.io/http-port", "8484", "1024 to 65534"),
	)

	It("is only a warning for settings without inject, and for typos", func(ctx SpecContext) {
		c, w := withWarnings()
		p := plainPod()
		p.Annotations = map[string]string{"podlease.io/lock": "a/b", "podlease.io/injetc": "true"}
		_, err := c.CoreV1().Pods(namespace(ctx)).Create(ctx, p, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(w.String()).To(And(
			ContainSubstring("podlease.io/lock does nothing without podlease.io/inject"),
			ContainSubstring("did you mean podlease.io/inject?")))
	})
})

var _ = Describe("A workload", func() {
	template := func(pairs ...string) corev1.PodTemplateSpec {
		p := pod(pairs...)
		p.Labels = map[string]string{"app": "x"}
		meta := metav1.ObjectMeta{Labels: p.Labels, Annotations: p.Annotations}
		return corev1.PodTemplateSpec{ObjectMeta: meta, Spec: p.Spec}
	}
	selector := &metav1.LabelSelector{MatchLabels: map[string]string{"app": "x"}}
	jobSpec := func(pairs ...string) batchv1.JobSpec {
		t := template(pairs...)
		t.Spec.RestartPolicy = corev1.RestartPolicyNever
		return batchv1.JobSpec{Template: t}
	}
	cronJob := func(ns, name string, job batchv1.JobSpec) *batchv1.CronJob {
		return &batchv1.CronJob{ObjectMeta: in(ns, name), Spec: batchv1.CronJobSpec{
			Schedule: "* * * * *", JobTemplate: batchv1.JobTemplateSpec{Spec: job},
		}}
	}

	It("is refused if its Pods would be refused", func(ctx SpecContext) {
		ns := namespace(ctx)
		for reason, workload := range map[string]client.Object{
			"spec.template: podlease: metadata.annotations[podlease.io/ttl]": &appsv1.Deployment{
				Spec: appsv1.DeploymentSpec{Selector: selector, Template: template("ttl", "x")},
			},
			"OrderedReady": &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{
				Replicas: new(int32(2)), Selector: selector, Template: template("readiness", "active"),
			}},
			"DaemonSet": &appsv1.DaemonSet{
				Spec: appsv1.DaemonSetSpec{Selector: selector, Template: template("readiness", "gate")},
			},
			`Unsupported value: "us"`: &batchv1.Job{Spec: jobSpec("quorum", "us")},
			"spec.jobTemplate.spec.template: podlease: metadata.annotations[podlease.io/inject]": cronJob(
				ns, "x", jobSpec("inject", "True")),
		} {
			workload.SetNamespace(ns)
			workload.SetName("x")
			Expect(objects.Create(ctx, workload)).To(MatchError(ContainSubstring(reason)))
		}
	})

	It("is refused for a typo, and gets a warning for an annotation in the wrong place", func(ctx SpecContext) {
		c, w := withWarnings()
		d := &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: selector, Template: template("qourum", "x")}}
		d.Name, d.Annotations = "x", map[string]string{"podlease.io/on-loss": "exec"}
		_, err := c.AppsV1().Deployments(namespace(ctx)).Create(ctx, d, metav1.CreateOptions{})
		Expect(err).To(MatchError(ContainSubstring("did you mean podlease.io/quorum?")))
		Expect(w.String()).To(ContainSubstring("put it under spec.template.metadata.annotations"))
	})

	It("gets a warning with the modes until something follows the role", func(ctx SpecContext) {
		ns := namespace(ctx)
		c, w := withWarnings()
		d := &appsv1.Deployment{ObjectMeta: in(ns, "x"), Spec: appsv1.DeploymentSpec{
			Selector: selector, Template: template("app-health", "off"),
		}}
		d, err := c.AppsV1().Deployments(ns).Create(ctx, d, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(w.String()).To(ContainSubstring(`set podlease.io/mode to one of "worker"`))
		w.Reset()
		Expect(admin.CoreV1().Services(ns).Create(ctx, &corev1.Service{ObjectMeta: in(ns, "x"), Spec: corev1.ServiceSpec{
			Selector: map[string]string{"podlease.io/role": "active"}, Ports: []corev1.ServicePort{{Port: 80}},
		}}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		d.Spec.Template.Spec.Containers[0].Image = "app:2"
		Expect(c.AppsV1().Deployments(ns).Update(ctx, d, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())
		Expect(w.String()).To(BeEmpty())
	})

	It("gets no hint about a Service that does not exist, with on-loss: exec", func(ctx SpecContext) {
		c, w := withWarnings()
		deployments := c.AppsV1().Deployments(namespace(ctx))
		d := &appsv1.Deployment{Spec: appsv1.DeploymentSpec{
			Selector: selector, Template: template("on-loss", "exec", "command", "/start"),
		}}
		app := &d.Spec.Template.Spec.Containers[0]
		d.Name, app.Command, app.Ports = "x", nil, []corev1.ContainerPort{{ContainerPort: 8080}}
		d, err := deployments.Create(ctx, d, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(w.String()).To(And(Not(ContainSubstring("podlease.io/role")), ContainSubstring("minReadySeconds: 10")))
		w.Reset()
		d.Spec.MinReadySeconds = 10
		Expect(deployments.Update(ctx, d, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())
		Expect(w.String()).To(BeEmpty())
	})

	It("has one lock for all runs of a CronJob", func(ctx SpecContext) {
		ns := namespace(ctx)
		cron := cronJob(ns, "night", jobSpec())
		Expect(objects.Create(ctx, cron)).To(Succeed())
		ownedBy := func(owner metav1.Object, kind string) []metav1.OwnerReference {
			return []metav1.OwnerReference{*metav1.NewControllerRef(owner, batchv1.SchemeGroupVersion.WithKind(kind))}
		}
		// lockOf creates a Job and its Pod, and returns the lock of the Pod.
		lockOf := func(name string, owners []metav1.OwnerReference) string {
			GinkgoHelper()
			job := &batchv1.Job{ObjectMeta: in(ns, name), Spec: jobSpec()}
			job.OwnerReferences = owners
			Expect(objects.Create(ctx, job)).To(Succeed())
			p := pod()
			p.GenerateName, p.OwnerReferences = name+"-", ownedBy(job, "Job")
			return admitted(ctx, ns, p).Annotations["podlease.io/lock"]
		}
		for _, run := range []string{"night-1", "night-2", "by-hand"} {
			Expect(lockOf(run, ownedBy(cron, "CronJob"))).To(Equal(ns + "/night"))
		}
		Expect(lockOf("alone", nil)).To(Equal(ns + "/alone"))
	})

	It("passes the scheduled time of a CronJob's Job to the sidecar", func(ctx SpecContext) {
		ns := namespace(ctx)
		settings := []string{"on-loss", "exec", "run-id", "schedule", "lock", ns + "/report"}
		job := &batchv1.Job{ObjectMeta: in(ns, "night-1"), Spec: jobSpec(settings...)}
		job.Spec.Template.Spec.Containers[0].Command = []string{"/app"}
		job.Annotations = map[string]string{batchv1.CronJobScheduledTimestampAnnotation: "2026-03-01T02:30:00+02:00"}
		Expect(objects.Create(ctx, job)).To(Succeed())
		p := pod(settings...)
		p.GenerateName, p.Spec.Containers[0].Command = "night-1-", []string{"/app"}
		p.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(job, batchv1.SchemeGroupVersion.WithKind("Job")),
		}
		Expect(sidecar(admitted(ctx, ns, p)).Args).To(ContainElement("--run-id=2026-03-01T00:30:00Z"))
	})
})
