package tool_test

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A lease that nothing obeys", func() {
	It("is named by status and doctor, if no app of the lock has asked", func(ctx SpecContext) {
		ns, yes, no := newNamespace(ctx, "obeyed"), new(true), new(false)
		lock := func(name, mode string, holderAsked, standbyAsked *bool) {
			holder, standby := answersAs("active", ""), answersAs("standby", "held")
			holder.asked, standby.asked = holderAsked, standbyAsked
			change := func(p *corev1.Pod) {
				p.Labels["app"] = name
				if mode != "" {
					p.Annotations["podlease.io/mode"] = mode
				}
			}
			pod{ns, name, name + "-a", "active", holder, change}.create(ctx)
			pod{ns, name, name + "-b", "standby", standby, change}.create(ctx)
		}
		lock("plain", "", no, no)
		lock("forgets", "ask", no, no)
		lock("holder", "", yes, no)
		lock("standby", "ask", no, yes)
		lock("old", "", no, nil)
		lock("worker", "worker", no, no)
		lock("served", "", no, no)
		services := admin.CoreV1().Services(ns)
		Expect(services.Create(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "served"}, Spec: corev1.ServiceSpec{
			Selector: map[string]string{"app": "served", "podlease.io/role": "active"}, Ports: []corev1.ServicePort{{Port: 80}},
		}}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		DeferCleanup(func(ctx SpecContext) error { return services.Delete(ctx, "served", metav1.DeleteOptions{}) })

		for _, command := range []string{"status", "doctor"} {
			out := podlease(ctx, command, "-n", ns).stdout
			Expect(strings.Count(out, "nothing obeys")).To(Equal(2), out)
			Expect(out).To(And(
				MatchRegexp(`nothing obeys lock obeyed/forgets .*\n?.*make the app ask`),
				MatchRegexp(`nothing obeys lock obeyed/plain .*\n?.*set podlease.io/mode to one of "worker"`)))
		}
		Expect(diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json")).of("lease-not-obeyed").Verdict).To(Equal("fit"))
	}, SpecTimeout(timeout))
})
