package e2e_test

import (
	"slices"
	"strconv"
	"time"

	. "github.com/onsi/gomega"
)

var exampleStories = []story{
	{"example-celery", "gets its tasks from one celery beat at a time", celeryExample},
	{"mosquitto-under-exec", "keeps the clients of mosquitto on one broker with on-loss: exec", mosquittoUnderExec},
}

func nginxExample(a *app) {
	a.apply("../../../examples/nginx/manifest.yaml")
	a.rolledOut()
	a.visit("/")
	first := a.server()
	a.expectNoLoss("deletion", func() { a.deleteHolder(first) })
}

const mosquittoManifest = "../../../examples/mosquitto/manifest.yaml"

func mosquittoExample(a *app) {
	a.apply(mosquittoManifest)
	a.expectOneBroker()
}

func mosquittoUnderExec(a *app) {
	// The patch also reaches the Deployment of the clients, which has two containers. The Service gets its
	// selector before a client counts.
	a.apply(mosquittoManifest, annotation("mode: worker"), annotation("accept: 'container/publisher,service/mosquitto'"),
		"template: {metadata: {annotations: {kubectl.kubernetes.io/default-container: subscriber}}}")
	a.kubectl("set", "selector", "service/mosquitto", "app=mosquitto,podlease.io/role=active")
	a.expectOneBroker()
}

// expectOneBroker expects that the subscriber gets all messages again after each hand-over.
func (a *app) expectOneBroker() {
	a.rolledOut()
	numbers := func() []string { return a.wrote("clients", "subscriber", `(?m)^(\d+)$`) }
	// The publisher connects anew for each number. With two brokers, the subscriber would miss some.
	expectAllMessages := func() {
		const inARow = 30
		before := len(numbers())
		a.Eventually(func(g Gomega) {
			got := numbers()[before:]
			g.Expect(len(got)).To(BeNumerically(">", inARow))
			last, _ := strconv.Atoi(got[len(got)-1])
			g.Expect(got[len(got)-1-inARow]).To(Equal(strconv.Itoa(last - inARow)))
		}).WithPolling(2 * time.Second).Should(Succeed())
	}
	expectAllMessages()
	a.run(podleaseTool, "step-down", "mosquitto")
	expectAllMessages()
	a.kubectl("delete", "pod", "--selector=app=mosquitto,podlease.io/role=active")
	expectAllMessages()
}

func celeryExample(a *app) {
	a.apply("../../../examples/celery-beat/manifest.yaml")
	a.rolledOut()
	senders := func() []string { return a.wrote("worker", "worker", `tick from (\S+)`) }
	// next waits for five tasks in a row from another scheduler.
	next := func(former string) (pod string) {
		a.Eventually(func(g Gomega) {
			got := senders()
			g.Expect(len(got)).To(BeNumerically(">=", 5))
			pod = got[len(got)-1]
			g.Expect(got[len(got)-5:]).To(HaveEach(And(Equal(pod), Not(Equal(former)))))
		}).WithPolling(2 * time.Second).Should(Succeed())
		return pod
	}
	first := next("")
	a.run(podleaseTool, "step-down", "beat")
	second := next(first)
	a.kubectl("delete", "pod", second)
	third := next(second)
	a.Expect(slices.Compact(senders())).To(HaveExactElements(first, second, third), "two schedulers sent tasks")
}
