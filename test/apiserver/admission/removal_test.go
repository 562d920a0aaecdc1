package admission_test

import (
	"fmt"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var (
	wrapped  = orders("Deployment").keys("inject: 'true'", "on-loss: exec")
	takenOut = worker("Deployment").keys("inject: 'false'")
)

var _ = Describe("An update that removes podlease", func() {
	It("is refused in kubectl rollout undo, until one replica is left", func(ctx SpecContext) {
		s := newSingleton(ctx, "Deployment")
		for n, keys := range []string{"", withMode} {
			Expect(s.write(1, keys)).To(BeEquivalentTo(1))
			d, _ := s.stored()
			revision := s.object(0, keys)
			revision.SetKind("ReplicaSet")
			revision.SetName(fmt.Sprint("orders-", n))
			revision.SetLabels(map[string]string{"app": "orders"})
			revision.SetAnnotations(map[string]string{"deployment.kubernetes.io/revision": strconv.Itoa(n + 1)})
			revision.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(d, d.GroupVersionKind())})
			Expect(objects.Create(ctx, revision)).To(Succeed())
		}
		s.scale(2)

		Expect(s.try("kubectl", "rollout", "undo", "deployment/orders")).Error().
			To(MatchError(MatchRegexp(`podlease-removal.* scale to 1 first.* podlease.io/inject: "false"`)))
		s.scale(1)
		Expect(s.run("kubectl", "rollout", "undo", "deployment/orders")).To(ContainSubstring("rolled back"))
	}, SpecTimeout(timeout))

	It(`warns once in each apply that leaves inject: "false" with several replicas`, func(ctx SpecContext) {
		s := newSingleton(ctx, "Deployment")
		Expect(s.write(2, withMode)).To(BeEquivalentTo(2))
		for _, replicas := range []int{2, 2, 1} {
			s.warnings.Reset()
			Expect(s.write(replicas, withMode+" inject false")).To(BeEquivalentTo(replicas))
			Expect(strings.Count(s.warnings.String(), "Pods work at once")).To(Equal(replicas-1), s.warnings.String())
		}
	}, SpecTimeout(timeout))

	// The message names the policy, so the API server has refused the write before it called a webhook.
	DescribeTable("is refused by a policy if each of several Pods would work",
		func(ctx SpecContext, stored, written draft, refused bool) {
			want := Succeed()
			if refused {
				want = MatchError(MatchRegexp(`Policy 'podlease-removal'.* set podlease.io/inject: "false"`))
			}
			Expect(among(ctx, stored).put(written)).To(want)
		},
		Entry("a worker", worker("StatefulSet"), orders("StatefulSet"), true),
		Entry("a server", httpServer, orders("Deployment"), true),
		Entry("a DaemonSet", worker("DaemonSet"), orders("DaemonSet"), true),
		Entry("from one replica to two", worker("Deployment").spec("replicas: 1"), orders("Deployment"), true),
		Entry("on-loss without the sidecar", worker("Deployment"), orders("Deployment").keys("on-loss: exec"), true),
		Entry("a rollback to one replica", worker("Deployment"), orders("Deployment").spec("replicas: 1"), false),
		Entry("the way back through 0", worker("Deployment").spec("replicas: 0"), orders("Deployment"), false),
		Entry("after inject: false", worker("DaemonSet").keys("inject: 'false'"), orders("DaemonSet"), false),
		Entry("inject: false as a label", worker("Deployment"),
			orders("Deployment").template("{metadata: {labels: {podlease.io/inject: 'false'}}}"), false),
		Entry("another mode", worker("Deployment"), orders("Deployment").keys("mode: ask"), false),
		Entry("another on-loss", worker("Deployment"), worker("Deployment").keys("on-loss: none"), false),
		Entry("a restore", worker("Deployment"), orders("Deployment").meta(restored), false),
		Entry("a release after a restore", worker("Deployment").meta(restored), orders("Deployment").meta(restored), true),
		Entry("a second restore", worker("Deployment").meta(restored), orders("Deployment").meta(restoredAgain), false),
		Entry("an operator", worker("Deployment").meta(controlled), orders("Deployment").meta(controlled), true),
		Entry("an undo of inject and on-loss", wrapped, orders("Deployment"), true),
		Entry("an undo of on-loss", wrapped, orders("Deployment").keys("inject: 'true'"), true),
		Entry("that undo with one replica", wrapped, orders("Deployment").spec("replicas: 1"), false),
		Entry("on-loss: none in its place", wrapped, wrapped.keys("on-loss: none"), false),
		Entry("a mode in its place", wrapped, worker("Deployment"), false),
		Entry("an on-loss that had no effect", orders("Deployment").keys("on-loss: exec").meta(restored),
			orders("Deployment"), false),
	)

	DescribeTable(`is refused by a policy if it adds replicas under inject: "false"`,
		func(ctx SpecContext, stored, written draft, refused bool) {
			want := Succeed()
			if refused {
				want = MatchError(MatchRegexp(`Policy 'podlease-removal'.* adds replicas .* "Bring podlease back"`))
			}
			Expect(among(ctx, stored).put(written)).To(want)
		},
		Entry("a deployment after the emergency steps", takenOut.spec("replicas: 1"), takenOut, true),
		Entry("the same before their last step", takenOut.spec("replicas: 0"), takenOut, true),
		Entry("the same with on-loss", wrapped.keys("inject: 'false'").spec("replicas: 1"),
			wrapped.keys("inject: 'false'"), true),
		Entry("the one replica of those steps", takenOut.spec("replicas: 0"), takenOut.spec("replicas: 1"), false),
		Entry("a release of replicas that all work", takenOut, takenOut.app("args: [new]"), false),
		Entry("without the mode", takenOut.spec("replicas: 1"), orders("Deployment").keys("inject: 'false'"), false),
		Entry("the mode ask", takenOut.spec("replicas: 1"), takenOut.keys("mode: ask"), false),
		Entry("podlease comes back", takenOut.spec("replicas: 0"), worker("Deployment"), false),
		Entry("a restore", takenOut.spec("replicas: 1"), takenOut.meta(restored), false),
	)

	const recreate, parallel = "strategy.type=Recreate", "podManagementPolicy=Parallel"
	DescribeTable("is accepted, and warns only if two apps could run",
		func(ctx SpecContext, kind, setting string, replicas int, before, after, command string) {
			s := newSingleton(ctx, kind)
			for _, keys := range []string{before, after} {
				o := s.object(replicas, keys)
				if path, value, set := strings.Cut(setting, "="); set {
					Expect(unstructured.SetNestedField(o.Object, value, strings.Split("spec."+path, ".")...)).To(Succeed())
				}
				if kind == "DaemonSet" {
					unstructured.RemoveNestedField(o.Object, "spec", "replicas")
				}
				Expect(s.apply(o)).Error().NotTo(HaveOccurred())
			}
			warns := MatchRegexp("removes podlease.*" + command)
			if command == "" {
				warns = Not(warns)
			}
			Expect(s.warnings.String()).To(warns)
		},
		Entry("no mode", "Deployment", recreate, 2, "inject true", "", "--replicas=1"),
		Entry("only the sidecar stays", "StatefulSet", "", 2, withMode, "inject true", "--replicas=1"),
		Entry("inject: false", "Deployment", "", 2, withMode, withMode+" inject false", "--replicas=1"),
		Entry("a rolling update", "Deployment", "", 1, withMode, "", "--replicas=0"),
		Entry("a Parallel standby", "StatefulSet", parallel, 1, withStandby, "", "--replicas=0"),
		Entry("a DaemonSet", "DaemonSet", "", 0, withMode, "inject false", "rollout undo daemonset/orders"),
		Entry("one Parallel Pod", "StatefulSet", parallel, 1, withMode, "", ""),
		Entry("an ordered standby", "StatefulSet", "", 1, withStandby, "", ""),
		Entry("a standby with Recreate", "Deployment", recreate, 1, withStandby, "", ""),
		Entry("0 replicas", "Deployment", "", 0, withMode, "", ""),
		Entry("the mode ask", "Deployment", "", 3, "mode ask", "", ""),
		Entry("podlease stays", "Deployment", "", 2, withMode, withMode+" ttl 20s", ""),
	)
})
