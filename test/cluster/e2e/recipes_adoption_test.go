package e2e_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	. "github.com/onsi/gomega"
)

var adoptionStories = []story{
	{"adopt-worker", "a running worker never runs twice, on the way to podlease and back", adoptsWorker},
	{"adopt-server", "a running server keeps its Service, whose targetPort is a number", adoptsServer()},
	{"adopt-unnamed", "a running server keeps its Service, although its port has no name",
		adoptsServer(container("ports: [{containerPort: 8080, name: null}], readinessProbe: {httpGet: {port: 8080}}, " +
			"livenessProbe: {httpGet: {port: 8080}}"))},
	{"adopt-singleton", "a running singleton behind an ordinary Service becomes the recipe", adoptsSingleton},
	{"adopt-inject", "a workload with only the sidecar is reported until its app asks", reportsBareInject},
}

// plain is a patch that turns a recipe into the workload that a user has before.
const plain = "replicas: 1, template: {metadata: {annotations: null}}"

// shell runs commands with the app's namespace as the default.
func (a *app) shell(commands string) {
	a.write("kubeconfig", a.kubectl("config", "view", "--raw"))
	cmd := exec.CommandContext(a.ctx, "sh", "-ec",
		"kubectl config set-context --current --namespace "+a.namespace+"\n"+commands)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(a.dir, "kubeconfig"),
		"PATH="+filepath.Dir(podleaseTool)+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	a.Expect(err).NotTo(HaveOccurred(), "%s\n%s", commands, out)
}

// adopt runs the steps that podlease adopt prints, in their order, and expects a standby afterwards.
func (a *app) adopt(name string, flags ...string) {
	var advice struct {
		Steps []struct {
			Commands []string `json:"commands"`
		} `json:"steps"`
	}
	args := []string{"adopt", "deployment/" + name, "--output=json", "--stop-signal=TERM"} // asks no registry
	out := a.run(podleaseTool, append(args, flags...)...)
	a.Expect(json.Unmarshal([]byte(out), &advice)).To(Succeed(), out)
	for _, step := range advice.Steps {
		for _, commands := range step.Commands {
			a.shell(commands)
		}
	}
	standbys := func() string { return a.kubectl("get", "pods", "--selector=podlease.io/role=standby", "--output=name") }
	a.Eventually(standbys).Should(HavePrefix("pod/"), out)
}

func adoptsWorker(a *app) {
	j := a.record()
	a.apply(a.recipeFile("A queue consumer"), plain)
	before := j.worker()
	a.adopt("consumer")
	a.rolledOut()
	adopted := j.worker(before)
	// The standby's own kubelet tells it of the old Pod's end, which can take a second longer.
	a.Eventually(a.try).WithArguments(podleaseTool, "status").
		Should(And(ContainSubstring("standby"), Not(ContainSubstring("old Pod"))))
	a.run(podleaseTool, "step-down", "consumer")
	j.worker(adopted)

	withPodlease := a.podNames()
	a.shell(a.documented("docs/how-to/adopt.md", "Go back", "sh"))
	j.worker(withPodlease...)
	a.Expect(a.kubectl("get", "pods", "--output=jsonpath={..spec..name}")).NotTo(ContainSubstring("podlease"))
	j.expectTurns()
}

func adoptsServer(patches ...string) func(*app) {
	return func(a *app) {
		a.apply(a.recipeFile("A server"), append(patches, plain)...)
		a.kubectl("patch", "service/orders", "--patch", "spec: {ports: [{port: 80, targetPort: 8080}]}")
		a.rolledOut()
		a.visit("/")
		before := a.server()
		a.visitDuring("a rollout without podlease", func() {
			a.kubectl("rollout", "restart", "deployment")
			a.rolledOut()
			before = a.server(before)
		})
		var adopted string
		got := a.visitDuring("adoption", func() {
			a.adopt("orders")
			a.rolledOut()
			adopted = a.server(before)
		})
		a.Expect(len(got.failures)).To(BeNumerically("<", failOverCost/2), "%v", got.failures)
		// The number refuses connections in a Pod whose app starts or stops.
		got = a.visitDuring("deletion afterwards", func() { a.deleteHolder(adopted) })
		a.Expect(len(got.failures)).To(BeNumerically("<", failOverCost/2), "%v", got.failures)
		a.expectNoLoss("a standby beside the holder", func() { time.Sleep(5 * time.Second) })
	}
}

func adoptsSingleton(a *app) {
	const fields = "--output=jsonpath={.spec.replicas} {.spec.minReadySeconds} " +
		"{.spec.strategy.rollingUpdate.maxUnavailable} {.spec.template.metadata.annotations}"
	recipe := a.recipeFile("A readiness-gated singleton")
	want := a.kubectl("create", "--dry-run=client", "--filename", recipe, fields)
	a.apply(recipe, plain, "minReadySeconds: null, strategy: null")
	a.rolledOut()
	a.adopt("ledger", "--mode=worker")
	got := a.kubectl("get", "deployment/ledger", fields)
	a.Expect(got).To(ContainSubstring("podlease.io/mode"))
	a.Expect(want).To(HavePrefix(strings.Replace(got, `,"podlease.io/stop-signal":"TERM"`, "", 1))) // from a.adopt
	ready := func() string {
		return a.kubectl("get", "endpointslices",
			"--output=jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}")
	}
	active := a.kubectl("get", "pods", "--selector=podlease.io/role=active", "--output=jsonpath={.items[*].metadata.name}")
	a.Eventually(ready).Should(And(Equal(active), HavePrefix("ledger-")))
}

// reportsBareInject also shows that the kubelet and the tool itself do not count as the app.
func reportsBareInject(a *app) {
	const (
		bare    = `template: {metadata: {annotations: {podlease.io/mode: null, podlease.io/inject: "true"}}}`
		finding = "no app has asked its sidecar"
	)
	recipe := a.recipeFile("One task in a web app")
	status := func() string { return a.run(podleaseTool, "status") }
	a.apply(recipe, bare, "replicas: 2", container("args: [count]"))
	a.rolledOut()
	a.Eventually(status).Should(ContainSubstring(finding))
	a.Consistently(status, 5*time.Second, time.Second).Should(ContainSubstring(finding))
	a.apply(recipe, bare, "replicas: 2")
	a.rolledOut()
	a.Eventually(status).Should(And(ContainSubstring("held by"), Not(ContainSubstring(finding))))
}
