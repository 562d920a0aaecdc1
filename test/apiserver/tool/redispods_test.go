package tool_test

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// createRedisPods creates three Redis Pods of the chart, on the machines machine-0 to machine-2.
func createRedisPods(ctx context.Context, namespace string, ports ...int32) {
	GinkgoHelper()
	redis := corev1.Container{Name: "redis", Image: "redis"}
	for _, port := range ports {
		redis.Ports = append(redis.Ports, corev1.ContainerPort{ContainerPort: port})
	}
	for n := range 3 {
		_, err := admin.CoreV1().Pods(namespace).Create(ctx, &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("redis-", n), Labels: map[string]string{
				"app.kubernetes.io/name": "podlease", "app.kubernetes.io/component": "redis-default",
			}},
			Spec: corev1.PodSpec{
				NodeName: fmt.Sprint("machine-", n), Subdomain: "redis", Containers: []corev1.Container{redis},
				TerminationGracePeriodSeconds: new(int64),
			},
		}, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
	}
}

// installQuorum creates a controller whose configuration has the Pods of createRedisPods, and a user's own server.
func installQuorum(ctx context.Context, namespace string) {
	GinkgoHelper()
	config := strings.ReplaceAll(`quorums:
  own: {nodes: ["own-0.own.NS.svc:6379"]}
  default:
    aclSecretName: redis-acl
    nodes: ["redis-0.redis.NS.svc:6379", "redis-1.redis.NS.svc:6379", "rediss://redis-2.redis.NS.svc:6380"]
`, "NS", namespace)
	Expect(admin.CoreV1().ConfigMaps(namespace).Create(ctx, &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: "config"}, Data: map[string]string{"config.yaml": config},
	}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
	pod{namespace, "controller", "controller", "", nil, func(p *corev1.Pod) {
		p.Labels = map[string]string{"app.kubernetes.io/name": "podlease", "app.kubernetes.io/component": "controller"}
		p.Annotations = nil
		p.Spec.Volumes = []corev1.Volume{{Name: "config", VolumeSource: corev1.VolumeSource{
			ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "config"}},
		}}}
	}}.create(ctx)
}

var _ = Describe("podlease doctor, with the chart's Redis Pods,", func() {
	DescribeTable("says why no Redis node answers", func(ctx SpecContext, scheme, port string, open []int32, want string) {
		ns := newNamespace(ctx, fmt.Sprintf("port-%s-of-%d", port, len(open)))
		createRedisPods(ctx, ns, open...)
		cutOff := answersAs("standby", "no quorum").without(0).without(1).without(2)
		var addresses []string
		for n, node := range cutOff.nodes {
			name := fmt.Sprintf("redis-%d.redis.%s.svc:%s", n, ns, port)
			node["name"] = name
			addresses = append(addresses, scheme+name)
		}
		pod{ns, "web", "web-a", "standby", cutOff, func(p *corev1.Pod) {
			p.Spec.InitContainers[0].Args[1] = "--redis=" + strings.Join(addresses, ",")
		}}.create(ctx)

		d := diagnose(podlease(ctx, "doctor", "-o=json"))
		Expect(d.of("redis-node-down").Advice + d.of("redis-port-closed").Advice).To(MatchRegexp(want))
	},
		Entry("if TLS was turned off", "rediss://", "6380", []int32{6379},
			`^open both ports.*installed chart.*--reuse-values.*tls.enabled=true,.*tls.only=false$`, SpecTimeout(timeout)),
		Entry("if the plain port was closed", "", "6379", []int32{6380}, `^open both ports`, SpecTimeout(timeout)),
		Entry("if both ports are open", "", "6379", []int32{6379, 6380}, `^start that Redis.*says$`, SpecTimeout(timeout)),
	)

	DescribeTable("lists all workloads that still use the plain port", func(ctx SpecContext, open []int32, want string) {
		ns := newNamespace(ctx, fmt.Sprint("plain-", len(open)))
		createRedisPods(ctx, ns, open...)
		for name, port := range map[string]int{"a-1": 6379, "a-2": 6379, "b-1": 6379, "c-1": 6380, "d-1": 6379, "e-1": 6379} {
			pod{ns, name[:1], name, "standby", answersAs("standby", "paused"), func(p *corev1.Pod) {
				p.Spec.InitContainers[0].Args[1] = fmt.Sprintf("--redis=redis-0.redis.%s.svc:%d", ns, port)
			}}.create(ctx)
		}

		note := diagnose(podlease(ctx, "doctor", "-o=json")).of("redis-plain-port")
		Expect(note.Verdict + note.Found).To(MatchRegexp(want))
	},
		Entry("while both ports are open", []int32{6379, 6380},
			`^fit.*: plain-2/a, plain-2/b, plain-2/d, plain-2/e$`, SpecTimeout(timeout)),
		Entry("unless TLS is off", []int32{6379}, `^$`, SpecTimeout(timeout)),
	)

	DescribeTable("counts them", func(ctx SpecContext, pods int, want string) {
		ns := newNamespace(ctx, fmt.Sprint("count-", pods))
		installQuorum(ctx, ns)
		createRedisPods(ctx, ns, 6379)
		for n := pods; n < 3; n++ {
			Expect(admin.CoreV1().Pods(ns).Delete(ctx, fmt.Sprint("redis-", n), metav1.DeleteOptions{})).To(Succeed())
		}

		found := diagnose(podlease(ctx, "doctor", "-o=json")).of("redis-node-down")
		Expect(found.Verdict + found.Advice + found.Found).To(MatchRegexp(want))
	},
		Entry("and accepts three", 3, `^$`, SpecTimeout(timeout)),
		Entry("and warns if all are gone", 0, `^warning.*installed chart.*lacks 3 of its 3 Redis Pods`, SpecTimeout(timeout)),
		Entry("and warns if one is not created", 2, `^warning.*: redis-2$`, SpecTimeout(timeout)),
	)

	It("notes a zone with the majority, and keeps its exit code", func(ctx SpecContext) {
		ns := newNamespace(ctx, "zones")
		createRedisPods(ctx, ns, 6379)
		for n, zone := range []string{"a", "b", "a"} {
			machine := metav1.ObjectMeta{
				Name: fmt.Sprint("machine-", n), Labels: map[string]string{corev1.LabelTopologyZone: zone},
			}
			Expect(admin.CoreV1().Nodes().Create(ctx, &corev1.Node{ObjectMeta: machine}, metav1.CreateOptions{})).Error().
				NotTo(HaveOccurred())
			DeferCleanup(admin.CoreV1().Nodes().Delete, machine.Name, metav1.DeleteOptions{})
		}
		note := diagnose(podlease(ctx, "doctor", "-o=json")).of("redis-pods-share-zone")
		Expect(note.Found).To(ContainSubstring("redis-0, redis-2 run in the same zone, a:"))
		Expect(note.Verdict).To(Equal("fit"))

		By("a user who may list all Pods, but no Nodes")
		token, meta := reader(ctx, ns), metav1.ObjectMeta{Name: ns}
		Expect(admin.RbacV1().ClusterRoles().Create(ctx, &rbacv1.ClusterRole{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{
			APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list"},
		}}}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		Expect(admin.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
			ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: ns},
			Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: ns, Name: "reader"}},
		}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		Eventually(ctx, func(g Gomega) { // the API server notices new rights after a moment
			r := podleaseAs(ctx, token, ns, "doctor", "-o=json")
			g.Expect(r.code).To(BeZero(), r.stdout+r.stderr)
			g.Expect(diagnose(r).of("zones").Verdict).To(Equal("not checked"))
		}).Should(Succeed())
	}, SpecTimeout(timeout))
})
