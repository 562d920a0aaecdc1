package tool_test

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A machine that has the holder and all its standbys", func() {
	It("is named by status and doctor", func(ctx SpecContext) {
		ns := newNamespace(ctx, "machines")
		on := func(machine string) func(*corev1.Pod) {
			// Without a kubelet, only a Pod without a grace period disappears from its machine.
			return func(p *corev1.Pod) { p.Spec.NodeName, p.Spec.TerminationGracePeriodSeconds = machine, new(int64) }
		}
		for lock, machine := range map[string]string{"apart": "two", "together": "one"} {
			pod{ns, lock, lock + "-a", "active", answersAs("active", ""), on("one")}.create(ctx)
			pod{ns, lock, lock + "-b", "standby", answersAs("standby", "held"), on(machine)}.create(ctx)
		}
		for _, command := range []string{"status", "doctor"} {
			out := podlease(ctx, command, "-n", ns).stdout
			Expect(strings.Count(out, "run on the same machine, one,")).To(Equal(1), out)
			Expect(out).To(ContainSubstring("kubectl delete pod --namespace " + ns + " together-b"))
		}
		Expect(diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json")).of("standbys-share-machine").Verdict).To(Equal("fit"))
	}, SpecTimeout(timeout))
})
