package admission_test

import (
	"context"
	"os/exec"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// proxyFirst puts a container before the others. It then makes the first container kubectl's default,
// as Istio's webhook does.
func proxyFirst(p *corev1.Pod) {
	proxy := corev1.Container{Name: "identity-proxy", Image: "proxy", Command: []string{"/proxy"}}
	if podview.Named(p.Spec.Containers, proxy.Name) == nil {
		p.Spec.Containers = slices.Insert(p.Spec.Containers, 0, proxy)
		metav1.SetMetaDataAnnotation(&p.ObjectMeta, "kubectl.kubernetes.io/default-container", proxy.Name)
	}
}

// startWorkloadControllers lets Kubernetes create the Pods of a namespace until the end of the spec.
// It may write only there, because other specs have left their workloads behind.
func startWorkloadControllers(ctx context.Context, namespace string) *child.Process {
	GinkgoHelper()
	path := controlplane.Tool(GinkgoTB(), "kube-controller-manager")
	meta := metav1.ObjectMeta{Name: "workloads-" + namespace}
	account := []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: namespace, Name: meta.Name}}
	for _, object := range []client.Object{
		&corev1.ServiceAccount{ObjectMeta: in(namespace, meta.Name)},
		&rbacv1.ClusterRole{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{
			APIGroups: []string{"", "apps", "batch"}, Resources: []string{"*"}, Verbs: []string{"list", "watch"},
		}}},
		&rbacv1.ClusterRoleBinding{ObjectMeta: meta, Subjects: account,
			RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: meta.Name}},
		&rbacv1.RoleBinding{ObjectMeta: in(namespace, meta.Name), Subjects: account,
			RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "cluster-admin"}},
	} {
		Expect(objects.Create(ctx, object)).To(Succeed())
	}

	kubeconfig := sidecartest.File(GinkgoTB(), server.Kubeconfig("token: "+token(ctx, namespace, meta.Name, nil)))
	process, err := child.Start(exec.CommandContext(context.Background(), path, "--kubeconfig="+kubeconfig,
		"--controllers=replicaset,statefulset,job", "--leader-elect=false", "--secure-port=0", "--kube-api-qps=1000"))
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() { _ = process.Kill() })
	return process
}

var _ = Describe("A container that an earlier webhook puts first", func() {
	It("is not the app in the Pods of a ReplicaSet, a StatefulSet and a Job", func(ctx SpecContext) {
		ns := namespace(ctx)
		kubernetes := startWorkloadControllers(ctx, ns)
		startInjector(ctx, "aaa", ns, proxyFirst)
		Eventually(func() (*corev1.Pod, error) { // the API server needs a moment to use the configuration
			return admin.CoreV1().Pods(ns).Create(ctx, plainPod(), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		}).Should(HaveField("Spec.Containers", HaveLen(2)))

		worker := func(name string, restart corev1.RestartPolicy) corev1.PodTemplateSpec {
			p := pod("mode", "worker")
			p.GenerateName, p.Labels, p.Spec.RestartPolicy = "", map[string]string{"app": name}, restart
			return corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec}
		}
		selector := func(name string) *metav1.LabelSelector {
			return &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}}
		}
		workloads := []client.Object{
			&appsv1.ReplicaSet{ObjectMeta: in(ns, "replicaset"), Spec: appsv1.ReplicaSetSpec{
				Selector: selector("replicaset"), Template: worker("replicaset", corev1.RestartPolicyAlways),
			}},
			&appsv1.StatefulSet{ObjectMeta: in(ns, "statefulset"), Spec: appsv1.StatefulSetSpec{
				Selector: selector("statefulset"), Template: worker("statefulset", corev1.RestartPolicyAlways),
			}},
			&batchv1.Job{ObjectMeta: in(ns, "job"), Spec: batchv1.JobSpec{Template: worker("job", corev1.RestartPolicyNever)}},
		}
		for _, w := range workloads {
			Expect(objects.Create(ctx, w)).To(Succeed())
		}

		pods := &corev1.PodList{}
		Eventually(func() ([]corev1.Pod, error) {
			err := objects.List(ctx, pods, client.InNamespace(ns))
			return pods.Items, err
		}).Should(HaveLen(len(workloads)), kubernetes.Output)
		commands := map[string][]string{}
		for _, p := range pods.Items {
			for _, c := range p.Spec.Containers {
				commands[p.Labels["app"]] = append(commands[p.Labels["app"]], c.Name+" runs "+c.Command[0])
			}
		}
		want := []string{"identity-proxy runs /proxy", "app runs " + podview.ToolPath}
		Expect(commands).To(Equal(map[string][]string{"replicaset": want, "statefulset": want, "job": want}))
	})
})

var _ = Describe("A well-known sidecar that is kubectl's default container", func() {
	It("is the app only if the Pod's creator has named it", func(ctx SpecContext) {
		const defaultContainer = "kubectl.kubernetes.io/default-container"
		ns := namespace(ctx)
		startInjector(ctx, "aaa", ns, func(p *corev1.Pod) {
			if p.Annotations[defaultContainer] == "" {
				metav1.SetMetaDataAnnotation(&p.ObjectMeta, defaultContainer, p.Spec.Containers[0].Name)
			}
		})
		Eventually(func() (*corev1.Pod, error) { // the API server needs a moment to use the configuration
			return admin.CoreV1().Pods(ns).Create(ctx, plainPod(), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		}).Should(HaveField("Annotations", HaveKey(defaultContainer)))

		for named, want := range map[string]string{"": "app", "vault-agent": "vault-agent"} {
			p := pod("mode", "worker")
			p.Spec.Containers = slices.Insert(p.Spec.Containers, 0,
				corev1.Container{Name: "vault-agent", Image: "vault", Command: []string{"/vault"}})
			if named != "" {
				p.Annotations[defaultContainer] = named
			}
			stored, err := create(ctx, ns, p)
			Expect(err).NotTo(HaveOccurred())
			Expect(stored.Annotations).To(HaveKeyWithValue(defaultContainer, "vault-agent"))
			Expect(stored.Spec.Containers).To(ContainElement(
				And(HaveField("Name", want), HaveField("Command", ContainElement(podview.ToolPath)))))
			status, _ := podview.ReadStatus(stored.Annotations)
			Expect(status.App).To(Equal(want))
		}
	})
})
