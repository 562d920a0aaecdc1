package e2e_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"

	. "github.com/onsi/gomega"
)

var adoptionStories = []story{
	{"adopt-worker", "a running worker never runs twice, on the way to podlease and back", adoptsWorker},
	{"adopt-server", "a running server keeps its Service, whose targetPort is a number", adoptsServer()},
	{"adopt-unnamed", "a running server keeps its Service, although its port has no name",
		adoptsServer(container("ports: [{containerPort: 8080, name: null}], readinessProbe: {httpGet: {port: 8080}}"))},
}

// plain is a patch that turns a recipe into the workload that a user has before.
const plain = "replicas: 1, template: {metadata: {annotations: null}}"

// shell runs commands with the app's namespace as the default.
func (a *app) shell(commands string) {
	a.write("kubeconfig", a.kubectl("config", "view", "--raw"))
	cmd := exec.CommandContext(a.ctx, "sh", "-ec",
		"kubectl config set-context --current --namespace "+a.namespace+"\n"+commands)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(a.dir, "kubeconfig"))
	out, err := cmd.CombinedOutput()
	a.Expect(err).NotTo(HaveOccurred(), "%s\n%s", commands, out)
}

// adopt runs the steps that podlease adopt prints, in their order, and expects a standby afterwards.
func (a *app) adopt(name string) {
	var advice struct {
		Steps []struct {
			Commands []string `json:"commands"`
		} `json:"steps"`
	}
	out := a.run(podleaseTool, "adopt", "deployment/"+name, "--output=json")
	a.Expect(json.Unmarshal([]byte(out), &advice)).To(Succeed(), out)
	for _, step := range advice.Steps {
		for _, commands := range step.Commands {
			a.shell(commands)
		}
	}
	a.rolledOut()
	standbys := func() string { return a.kubectl("get", "pods", "--selector=podlease.io/role=standby", "--output=name") }
	a.Eventually(standbys).Should(HavePrefix("pod/"), out)
}

func adoptsWorker(a *app) {
	j := a.record()
	a.apply(a.recipeFile("A queue consumer"), plain)
	before := j.worker()
	a.adopt("consumer")
	adopted := j.worker(before)
	a.run(podleaseTool, "step-down", "consumer")
	j.worker(adopted)

	withPodlease := a.podNames()
	a.shell(a.recipe("Go back", "sh"))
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
		var adopted string
		got := a.visitDuring("adoption", func() {
			a.adopt("orders")
			adopted = a.server(before)
		})
		a.Expect(len(got.failures)).To(BeNumerically("<", failOverCost/2), "%v", got.failures)
		a.expectNoLoss("deletion afterwards", func() { a.deleteHolder(adopted) })
	}
}
