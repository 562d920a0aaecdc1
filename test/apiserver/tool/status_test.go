package tool_test

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("podlease status", func() {
	It("shows who is active, why the others are not, wrong labels, and Redis nodes that do not answer",
		func(ctx SpecContext) {
			ns := newNamespace(ctx, "status")
			pod{ns, "web", "web-a", "active", answersAs("active", ""), nil}.create(ctx)
			pod{ns, "web", "web-b", "active", answersAs("standby", "held by status/web-a").without(1), nil}.create(ctx)
			pod{ns, "cart", "cart-a", "standby", answersAs("standby", "no quorum"), nil}.create(ctx)

			r := podlease(ctx, "status", "-n", ns, "web")
			Expect(r.code).To(BeZero(), r.stderr)
			Expect(r.stdout).To(MatchRegexp(
				`^LOCK status/web: held by status/web-a since [-0-9]+ [:0-9]+ \(3h\d*m?\), fencing token 42\n` +
					` +POD +ROLE +LABEL AGREES +REASON\n` +
					` +status/web-a +active +yes +\n` +
					` +status/web-b +standby +no +held by status/web-a\n` +
					` +Redis node redis-1:6379 answers 1 of 2 sidecars: connection refused\n` +
					` +Redis nodes that answer all sidecars: 2 of 3\n$`))

			var all struct {
				Locks []struct {
					Lock, Holder string
					Candidates   []struct {
						Name, Role, State string
						Agrees            bool
					}
				}
			}
			Expect(json.Unmarshal([]byte(podlease(ctx, "status", "-A", "-o=json").stdout), &all)).To(Succeed())
			Expect(all.Locks).To(HaveLen(2))
			Expect(all.Locks[0].Lock).To(Equal("status/cart"))
			Expect(all.Locks[1].Holder).To(Equal("status/web-a"))
			Expect(all.Locks[1].Candidates[1].State).To(Equal("held-by-other"))
			Expect(all.Locks[1].Candidates[1].Agrees).To(BeFalse())
		}, SpecTimeout(timeout))

	It("shows the Pod's labels and annotations if the user cannot query the sidecar", func(ctx SpecContext) {
		ns := newNamespace(ctx, "silent")
		pod{ns, "web", "web-a", "active", nil, func(p *corev1.Pod) {
			p.Annotations["podlease.io/active-since"] = "2026-01-02T03:04:05.678Z"
			p.Annotations["podlease.io/fencing-token"] = "7"
		}}.create(ctx)
		pod{ns, "web", "web-b", "standby", answersAs("standby", "new reason"), func(p *corev1.Pod) {
			p.Annotations["podlease.io/reason"] = "old reason"
		}}.create(ctx)
		r := podlease(ctx, "status", "-n", ns)
		Expect(r.code).To(BeZero(), r.stderr)
		Expect(r.stdout).To(And(
			MatchRegexp(`^LOCK silent/web: held by silent/web-a since 2026-01-0.*, fencing token 7, according to its label\n`),
			MatchRegexp(`(?m)^ +silent/web-a +unknown \(label: active\) +unknown +no reply: .*refused`),
			MatchRegexp(`(?m)^ +silent/web-b +standby +yes +new reason$`)))

		r = podleaseAs(ctx, reader(ctx, ns), ns, "status", "web")
		Expect(r.code).To(BeZero(), r.stderr)
		Expect(r.stdout).To(And(
			HavePrefix("LOCK silent/web: held by silent/web-a since 2026-01-0"),
			MatchRegexp(`(?m)^ +silent/web-b +unknown \(label: standby\) +unknown +no reply: .*; `+
				`last reason on the Pod: old reason$`),
			MatchRegexp(`(?m)^note: you have no permission to query the sidecars in namespace silent, .*pods/proxy`)))
	}, SpecTimeout(timeout))

	It("names no holder that says it is a standby", func(ctx SpecContext) {
		ns := newNamespace(ctx, "moving")
		former, standby := answersAs("standby", "stepped down"), answersAs("standby", "held by moving/web-a")
		former.State, standby.Holder = "stepped-down", "moving/web-a"
		pod{ns, "web", "web-a", "standby", former, nil}.create(ctx)
		pod{ns, "web", "web-b", "standby", standby, nil}.create(ctx)
		Expect(podlease(ctx, "status", "moving/web").stdout).To(HavePrefix("LOCK moving/web: no Pod is active\n"))
	}, SpecTimeout(timeout))

	It("says that the holder is unknown while a sidecar that may be active does not reply", func(ctx SpecContext) {
		ns := newNamespace(ctx, "unknown")
		paused, standby := answersAs("standby", "paused"), answersAs("standby", "held by unknown/cart-a")
		paused.State, standby.Holder = "paused", "unknown/cart-a"
		pod{ns, "web", "web-a", "standby", nil, nil}.create(ctx)
		pod{ns, "web", "web-b", "standby", paused, nil}.create(ctx)
		pod{ns, "cart", "cart-a", "active", nil, nil}.create(ctx)
		pod{ns, "cart", "cart-b", "standby", standby, nil}.create(ctx)
		Expect(podlease(ctx, "status", "unknown/web").stdout).
			To(HavePrefix("LOCK unknown/web: holder unknown: 1 of 2 sidecars did not reply\n"))
		Expect(podlease(ctx, "status", "unknown/web", "-o=json").stdout).To(MatchRegexp(`"holderKnown": ?false`))
		Expect(podlease(ctx, "status", "unknown/cart").stdout).To(HavePrefix("LOCK unknown/cart: held by unknown/cart-a\n"))
		doctor := diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json"))
		Expect(doctor.of("no-active-pod")).To(BeZero())
		Expect(doctor.of("sidecar-does-not-answer").Advice).To(ContainSubstring("reach port 1 of the Pods"))
	}, SpecTimeout(timeout))

	It("shows for how long the old app may finish its work", func(ctx SpecContext) {
		ns := newNamespace(ctx, "finishing")
		former := answersAs("standby", "stepped down")
		former.State, former.FinishForMs = "stopping", 24_300
		pod{ns, "web", "web-a", "standby", former, nil}.create(ctx)
		Expect(podlease(ctx, "status", "finishing/web").stdout).
			To(HavePrefix("LOCK finishing/web: finishing/web-a is finishing its work, for at most 25s more\n"))
		Expect(diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json")).of("no-active-pod")).To(BeZero())
	}, SpecTimeout(timeout))

	It("suggests similar names", func(ctx SpecContext) {
		ns := newNamespace(ctx, "team")
		pod{ns, "web", "web-a", "active", answersAs("active", ""), nil}.create(ctx)
		for _, command := range []string{"status", "step-down", "pause", "resume"} {
			r := podlease(ctx, command, "web")
			Expect(r.code).To(Equal(1))
			Expect(r.stderr).To(Equal(
				"podlease: no lock or workload \"web\" in namespace default: did you mean team/web?\n"))
		}
		Expect(podlease(ctx, "status", "team/wbe").stderr).To(ContainSubstring("did you mean team/web?"))
		Expect(podlease(ctx, "status", "nothing").stderr).To(HaveSuffix("run podlease status -A to list all locks\n"))
		Expect(podlease(ctx, "status").stdout).To(ContainSubstring("-A"), "there are no Pods in namespace default")
	}, SpecTimeout(timeout))

	It("completes the names of locks, workloads and namespaces", func(ctx SpecContext) {
		ns := newNamespace(ctx, "completion")
		pod{ns, "orders", "orders-a", "active", nil, nil}.create(ctx)
		pod{ns, "orders", "orders-b", "standby", nil, nil}.create(ctx)
		for typed, want := range map[string]string{"or": "orders\n:", "compl": "completion/orders\n:", "x": ":"} {
			Expect(podlease(ctx, "__complete", "status", "-n", ns, typed).stdout).To(HavePrefix(want))
		}
		Expect(podlease(ctx, "__complete", "step-down", "-n", "compl").stdout).To(ContainSubstring("completion\n"))
	}, SpecTimeout(timeout))
})

var _ = Describe("podlease step-down, pause and resume", func() {
	It("annotate the Pods of the lock", func(ctx SpecContext) {
		ns := newNamespace(ctx, "changes")
		pod{ns, "web", "web-a", "active", nil, nil}.create(ctx)
		pod{ns, "web", "web-b", "standby", nil, nil}.create(ctx)
		pod{ns, "cart", "cart-a", "active", nil, nil}.create(ctx)

		r := podlease(ctx, "step-down", "--timeout=0s", "changes/web")
		Expect(r.stdout).To(Equal("asked pod changes/web-a to step down, standbys: 1\n"), r.stderr)
		first := annotation(ctx, ns, "web-a", "podlease.io/step-down")
		Expect(podlease(ctx, "step-down", "--timeout=0s", "-n", ns, "web").code).To(BeZero())
		Expect(annotation(ctx, ns, "web-a", "podlease.io/step-down")).
			NotTo(Or(BeEmpty(), Equal(first)), "the sidecar ignores an unchanged value")

		pod{ns, "idle", "idle-a", "standby", nil, nil}.create(ctx)
		Expect(podlease(ctx, "step-down", "changes/idle").stderr).To(ContainSubstring("is unknown"))
		pod{ns, "quiet", "quiet-a", "standby", answersAs("standby", "held by another"), nil}.create(ctx)
		r = podlease(ctx, "step-down", "changes/quiet")
		Expect(r.code).To(Equal(1))
		Expect(r.stderr).To(Equal("podlease: no Pod is active for lock \"changes/quiet\", standbys: 1\n"))

		pod{newNamespace(ctx, "changes-too"), "web", "web-a", "active", nil, nil}.create(ctx)
		r = podlease(ctx, "pause", "-A", "web")
		Expect(r.code).To(Equal(2))
		Expect(r.stderr).To(HaveSuffix("\"web\" matches several locks: want one of changes-too/web, changes/web\n"))

		r = podlease(ctx, "pause", "--timeout=0s", "changes/web")
		Expect(r.stdout).To(Equal("pod changes/web-b paused\npod changes/web-a paused\n"+
			"these Pods stay paused until you run podlease resume changes/web\n"), r.stderr)
		Expect(annotation(ctx, ns, "web-b", "podlease.io/paused")).To(Equal("true"))
		Expect(podlease(ctx, "resume", "changes/web").code).To(BeZero())
		for _, name := range []string{"web-a", "web-b"} {
			Expect(annotation(ctx, ns, name, "podlease.io/paused")).To(Equal("false"))
		}
		for _, name := range []string{"web-b", "cart-a"} {
			Expect(annotation(ctx, ns, name, "podlease.io/step-down")).To(BeEmpty())
		}
		Expect(annotation(ctx, ns, "cart-a", "podlease.io/paused")).To(BeEmpty())
	}, SpecTimeout(timeout))
})
