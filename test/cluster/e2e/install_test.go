package e2e_test

import (
	"context"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	chart = "../../../charts/podlease"
	// system is the namespace of the release.
	system     = testcluster.Namespace
	controller = "deployment/podlease-controller"
	redisNodes = "statefulset/podlease-redis-default"
	sampleApp  = "ghcr.io/podlease/sample-app:dev"
)

// images are the values for the images that the cluster has.
var images = []string{
	"sidecar.image.tag=dev", "tool.image.tag=dev", "image.tag=dev", "quorums.default.deploy.image.tag=7-alpine",
}

func helm(ctx context.Context, args ...string) string {
	GinkgoHelper()
	return command(ctx, "helm", append(args, "--namespace", system)...)
}

// install installs the chart, or changes the values of the installed release.
func install(ctx context.Context, values ...string) {
	GinkgoHelper()
	helm(ctx, installArgs(values...)...)
	workload{namespace: "default"}.waitAdmitted(ctx)
}

// waitAdmitted waits until the workload's namespace can use podlease. The API server accepts no workload with a key of
// podlease before the controller checks it.
func (w workload) waitAdmitted(ctx context.Context) {
	GinkgoHelper()
	Eventually(dryRunOfDeployment).WithContext(ctx).WithArguments(w).
		WithTimeout(timeout).WithPolling(200 * time.Millisecond).Should(Succeed())
}

func installArgs(values ...string) []string {
	args := testcluster.InstallArgs(chart)
	for _, value := range slices.Concat(images, values) {
		args = append(args, "--set", value)
	}
	return args
}

// uninstall removes the release, and the objects that Helm keeps.
func uninstall(ctx context.Context) {
	GinkgoHelper()
	helm(ctx, "uninstall", "podlease", "--ignore-not-found")
	killRedis(ctx)
	kubectl(ctx, "delete", "namespace", system, "--ignore-not-found")
	// On Kubernetes 1.30, kubectl delete fails if its selector matches no policy.
	now, kept := metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "app.kubernetes.io/part-of=podlease"}
	admission := client.AdmissionregistrationV1()
	Expect(client.RbacV1().ClusterRoles().DeleteCollection(ctx, now, kept)).To(Succeed())
	Expect(client.SchedulingV1().PriorityClasses().DeleteCollection(ctx, now, kept)).To(Succeed())
	Expect(admission.ValidatingAdmissionPolicyBindings().DeleteCollection(ctx, now, kept)).To(Succeed())
	Expect(admission.ValidatingAdmissionPolicies().DeleteCollection(ctx, now, kept)).To(Succeed())
}

// killRedis deletes the Redis Pods without the time for which they would keep serving. Their
// StatefulSet replaces them, unless the caller deletes it or scales it down right away.
func killRedis(ctx context.Context) {
	GinkgoHelper()
	kubectl(ctx, "delete", "pods", "--namespace", system, "--selector", redisPods, "--grace-period=1", "--wait=false")
}

// undoMakeInstall removes the release and the Deployments and Services of the manual. make install
// has moved the tag dev to images of another version, so the other specs' images are loaded again.
func undoMakeInstall(ctx context.Context) {
	GinkgoHelper()
	kubectl(ctx, "delete", "deployment,service", "counter", "hello", "--ignore-not-found")
	uninstall(ctx)
	if cluster.isOwn() {
		shell(ctx, `hack/deliver load "$(kubectl config current-context)" build/images/*.tar`)
	}
}

// rolledOut waits until an update of the release's objects is complete.
func rolledOut(ctx context.Context, objects ...string) {
	GinkgoHelper()
	for _, object := range objects {
		kubectl(ctx, "--namespace", system, "rollout", "status", object, "--timeout=5m")
	}
}

// reconfigured waits until all controllers have the new settings. An old replica still answers for
// a while after its successor is Ready.
func reconfigured(ctx context.Context) {
	GinkgoHelper()
	rolledOut(ctx, controller)
	Eventually(func(g Gomega) {
		pods, err := client.CoreV1().Pods(system).List(ctx,
			metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=controller"})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(pods.Items).To(HaveEach(HaveField("DeletionTimestamp", BeNil())))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(500 * time.Millisecond).Should(Succeed())
}

// redisReady waits until all Redis Pods of the release are Ready, and returns the time.
func redisReady(ctx context.Context) time.Duration {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		set, err := client.AppsV1().StatefulSets(system).Get(ctx, "podlease-redis-default", metav1.GetOptions{})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(set.Status.ReadyReplicas).To(Equal(*set.Spec.Replicas))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(20 * time.Millisecond).Should(Succeed())
	return boottime.Now()
}

// newNamespace creates a namespace with the Pod security standard restricted. The spec deletes it.
func newNamespace(ctx context.Context, name string) {
	GinkgoHelper()
	_, err := client.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name: name, Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"},
	}}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func(ctx context.Context) { kubectl(ctx, "delete", "namespace", name, "--ignore-not-found") })
	Eventually(func() error {
		_, err := client.CoreV1().ServiceAccounts(name).Get(ctx, "default", metav1.GetOptions{})
		return err
	}).WithContext(ctx).WithTimeout(timeout).Should(Succeed())
}

// template returns a template for Pods of the sample app. pairs contains a name and a value of each
// annotation of podlease, such as "inject", "true".
func (w workload) template(pairs ...string) corev1.PodTemplateSpec {
	health := &corev1.HTTPGetAction{Path: "/healthz", Port: intstr.FromString("http")}
	t := corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": w.name}},
		Spec: corev1.PodSpec{
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot: new(true), RunAsUser: new(int64(65532)),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			Containers: []corev1.Container{{
				Name: "app", Image: sampleApp, Command: []string{"/sample-app"},
				Ports:          []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}},
				ReadinessProbe: &corev1.Probe{PeriodSeconds: 1, ProbeHandler: corev1.ProbeHandler{HTTPGet: health}},
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: new(false),
					Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
	if len(pairs) > 0 {
		t.Annotations = map[string]string{}
	}
	for pair := range slices.Chunk(pairs, 2) {
		t.Annotations["podlease.io/"+pair[0]] = pair[1]
	}
	return t
}

// serve creates the workload's Service, which selects the active Pod.
func (w workload) serve(ctx context.Context) {
	GinkgoHelper()
	_, err := client.CoreV1().Services(w.namespace).Create(ctx, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: w.name},
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{"app": w.name, kubetest.RoleLabel: "active"},
			Ports:    []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(8080)}},
		},
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

func (w workload) deploy(ctx context.Context, replicas int32, pairs ...string) {
	GinkgoHelper()
	w.deployTemplate(ctx, replicas, w.template(pairs...))
}

func (w workload) deployTemplate(ctx context.Context, replicas int32, template corev1.PodTemplateSpec) {
	GinkgoHelper()
	_, err := client.AppsV1().Deployments(w.namespace).Create(ctx, w.deployment(replicas, template),
		metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

func (w workload) deployment(replicas int32, template corev1.PodTemplateSpec) *appsv1.Deployment {
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: w.name},
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas,
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": w.name}},
			Template: template,
		},
	}
}

func (w workload) deploySet(
	ctx context.Context, replicas int32, policy appsv1.PodManagementPolicyType, pairs ...string,
) {
	GinkgoHelper()
	_, err := client.AppsV1().StatefulSets(w.namespace).Create(ctx, &appsv1.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Name: w.name},
		Spec: appsv1.StatefulSetSpec{
			Replicas: &replicas, PodManagementPolicy: policy,
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": w.name}},
			Template: w.template(pairs...),
		},
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

// kubectl runs kubectl in the workload's namespace.
func (w workload) kubectl(ctx context.Context, args ...string) string {
	GinkgoHelper()
	return kubectl(ctx, append([]string{"--namespace", w.namespace}, args...)...)
}

// rolledOut waits until `kubectl rollout status` returns.
func (w workload) rolledOut(ctx context.Context, kind string) {
	GinkgoHelper()
	w.kubectl(ctx, "rollout", "status", kind+"/"+w.name, "--timeout=2m")
}

// waitRunning waits until the workload has exactly this number of Pods, all run, and one is
// labelled active.
func (w workload) waitRunning(ctx context.Context, pods int) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		have, err := w.pods(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(have).To(HaveLen(pods))
		g.Expect(have).To(HaveEach(HaveField("Status.Phase", corev1.PodRunning)))
		g.Expect(activePods(have)).To(HaveLen(1))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(100 * time.Millisecond).Should(Succeed())
}

// redisCLI runs a command on one of the release's Redis nodes, with the credentials of the
// workload's namespace.
func (w workload) redisCLI(ctx context.Context, node string, args ...string) string {
	GinkgoHelper()
	return kubectl(ctx, w.redisCommand(ctx, node, args...)...)
}

// redisCommand returns the arguments of kubectl for redisCLI.
func (w workload) redisCommand(ctx context.Context, node string, args ...string) []string {
	GinkgoHelper()
	secret, err := client.CoreV1().Secrets(w.namespace).Get(ctx, "podlease-default", metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	return slices.Concat([]string{"--namespace", system, "exec", node, "--", "redis-cli", "--no-auth-warning",
		"--user", string(secret.Data["username"]), "--pass", string(secret.Data["password"])}, args)
}

// hasVote waits until the holder has the vote of a Redis node. A node that has just restarted may
// refuse it for a quarantine.
func (w workload) hasVote(ctx context.Context, node string) {
	GinkgoHelper()
	Eventually(func() string { return w.redisCLI(ctx, node, "GET", "podlease:"+w.String()) }).
		WithContext(ctx).WithTimeout(timeout).WithPolling(time.Second).ShouldNot(BeEmpty())
}

// breakLease overwrites the lease of a workload on all nodes. No candidate can acquire it for the
// time d.
func (w workload) breakLease(ctx context.Context, d time.Duration) {
	GinkgoHelper()
	for _, node := range []string{"podlease-redis-default-0", "podlease-redis-default-1", "podlease-redis-default-2"} {
		answer := w.redisCLI(ctx, node, "SET", "podlease:"+w.String(), "somebody-else",
			"PX", strconv.FormatInt(d.Milliseconds(), 10))
		Expect(answer).To(Equal("OK"))
	}
}
