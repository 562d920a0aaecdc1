package tool_test

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("status, doctor and step-down agree", func() {
	doctor := func(ctx context.Context, ws *workers) diagnosis {
		return diagnose(podlease(ctx, "doctor", "-n", ws.namespace, "-o=json"))
	}

	It("that a paused standby cannot take over", func(ctx SpecContext) {
		ws := newWorkers(ctx, "paused-standby")
		holder := ws.startHolder(ctx, "orders-a")
		standby := ws.start(ctx, "orders-b")
		Expect(doctor(ctx, ws).of("no-usable-standby")).To(BeZero())

		standby.patch(ctx, `{"metadata":{"annotations":{"podlease.io/paused":"true"}}}`)
		Eventually(ctx, standby.sidecar.Leadership).Should(HaveField("Reason", HavePrefix("paused")))
		says := MatchRegexp(`orders-b.*paused by the annotation`)
		Expect(doctor(ctx, ws).of("no-usable-standby")).To(And(HaveField("Verdict", "warning"), HaveField("Found", says)))
		Expect(podlease(ctx, "status", "paused-standby/orders").stdout).To(says)
		Expect(podlease(ctx, "step-down", "paused-standby/orders").stderr).To(says)
		holder.works(ctx)

		holder.sidecar.Terminate()
		Expect(holder.sidecar.ExitCode(ctx)).To(BeZero())
		Consistently(standby.writes, time.Second).Should(BeZero(), "the warning was wrong")
	}, SpecTimeout(2*timeout))

	It("that a hand-over waits for a hung process, and that a short wait for a token is normal", func(ctx SpecContext) {
		ns := newNamespace(ctx, "hung-stop")
		const reason = "stepped down; the lease is kept, because a process of the command still lives"
		former, standby := answersAs("standby", reason), answersAs("standby", "held by west/hung-stop/orders-a")
		former.State, former.Term, former.Identity = "stepped-down", "1", "west/hung-stop/orders-a"
		standby.Holder = former.Identity
		pod{ns, "orders", "orders-a", "standby", former, nil}.create(ctx)
		pod{ns, "orders", "orders-b", "standby", standby, nil}.create(ctx)

		// Another lock's old standby has just acquired its lease.
		winner := answersAs("active", "")
		waiting := answersAs("standby", "waiting for a fencing token").Document
		waiting.State, waiting.Term = "waiting-for-token", "1"
		winner.first.Store(&waiting)
		pod{ns, "mail", "mail-a", "standby", winner, nil}.create(ctx)

		Expect(diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json")).Set).To(And(
			ContainElement(And(HaveField("Name", "no-active-pod"), HaveField("Found", ContainSubstring(reason)))),
			Not(ContainElement(HaveField("Found", ContainSubstring("fencing token"))))))
		Expect(podlease(ctx, "status", "-n", ns).stdout).To(ContainSubstring("orders: no Pod is active"))
	}, SpecTimeout(timeout))

	It("that the holder is unready, and that a failed revision cannot replace it", func(ctx SpecContext) {
		ws := newWorkers(ctx, "unready-holder")
		holder := ws.startHolder(ctx, "orders-a")
		holder.patch(ctx, `{"status":{"containerStatuses":[{"name":"app","ready":false}],
			"initContainerStatuses":[{"name":"podlease","started":true,"ready":true}]}}`, "status")
		Expect(doctor(ctx, ws).of("active-pod-unready")).To(BeZero(), "the app may still be starting")

		holder.patch(ctx, `{"metadata":{"annotations":{"podlease.io/active-since":"2020-01-01T00:00:00.000Z"}}}`)
		says := MatchRegexp(`orders-a.*active.*container app is not ready`)
		By("a user who sees only the Pod's annotations")
		d := diagnose(podleaseAs(ctx, reader(ctx, ws.namespace), ws.namespace, "doctor", "-o=json"))
		Expect(d.of("active-pod-unready")).To(And(HaveField("Verdict", "warning"), HaveField("Found", says)))
		Expect(podlease(ctx, "status", "unready-holder/orders").stdout).To(says)

		failed := ws.start(ctx, "orders-b")
		failed.patch(ctx, `{"status":{"conditions":[
			{"type":"podlease.io/command-works","status":"False","reason":"CommandFailed"}]}}`, "status")
		Eventually(ctx, failed.sidecar.Leadership).Should(HaveField("Reason", HavePrefix("held by")))
		r := podlease(ctx, "step-down", "unready-holder/orders")
		Expect(r.stderr).To(ContainSubstring("orders-b: the command of its revision failed"))
		holder.works(ctx)
		Expect(failed.writes()).To(BeZero())
	}, SpecTimeout(2*timeout))
})
