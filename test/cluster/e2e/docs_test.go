package e2e_test

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/testkit/markdown"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// These specs run the commands of the documentation, as a reader does.
var _ = Describe("The documentation", Ordered, ContinueOnFailure, func() {
	BeforeAll(func(ctx context.Context) {
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(undoMakeInstall)
	}, NodeTimeout(timeout))

	It("installs podlease in the README, and one replica of its manifest works", smoke, func(ctx context.Context) {
		blocks := blocksOf("README.md")
		manifest := slices.IndexFunc(blocks, func(b markdown.Block) bool { return b.Language == "yaml" })
		commands := slices.IndexFunc(blocks, func(b markdown.Block) bool {
			return b.Language == "sh" && strings.Contains(b.Code, "make install")
		})
		Expect([]int{manifest, commands}).NotTo(ContainElement(-1), "the README needs a manifest and make install")
		Expect(os.ReadFile("../../../docs/snippets/worker.yaml")).To(ContainSubstring(blocks[manifest].Code))
		shell(ctx, clone.ReplaceAllString(blocks[commands].Code, ""))
		expectOneCounter(ctx)
		follow(ctx, "docs/leadership.md", "Ask the sidecar")
	}, SpecTimeout(5*timeout))

	It("has a gated manifest in the recipes, whose only Ready Pod is the active one", smoke, func(ctx context.Context) {
		follow(ctx, "docs/recipes.md", "Try readiness gating")
		w := workload{"default", "gated"}
		DeferCleanup(func(ctx context.Context) { w.kubectl(ctx, "delete", "deployment", w.name) })
		const columns = `jsonpath={range .items[*]}{.metadata.labels.podlease\.io/role},` +
			`{.status.conditions[?(@.type=="Ready")].status},{.metadata.name} {end}`
		var pods []string
		expectPods := func(active, standby string) {
			GinkgoHelper()
			Eventually(func() []string {
				pods = strings.Fields(w.kubectl(ctx, "get", "pods", "--selector=app=gated", "--output", columns))
				return pods
			}).WithContext(ctx).WithTimeout(timeout).WithPolling(time.Second).
				Should(ConsistOf(HavePrefix("active,True,"+active), HavePrefix("standby,False,"+standby)))
		}
		expectPods("gated-", "gated-")
		first := strings.TrimPrefix(slices.Min(pods), "active,True,")
		w.kubectl(ctx, "annotate", "pod", first, "podlease.io/step-down=now")
		expectPods("gated-", first)
	}, SpecTimeout(3*timeout))

	It("shows two hand-overs in the tutorial", smoke, func(ctx context.Context) {
		if !strings.Contains(helm(ctx, "list", "--short"), "podlease") { // the tutorial also creates a cluster
			shell(ctx, "make install")
		}
		expectTwo := func(pattern string, headings ...string) {
			GinkgoHelper()
			output, pods := follow(ctx, "docs/tutorial.md", headings...), []string{}
			for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(output, -1) {
				pods = append(pods, match[1])
			}
			Expect(slices.Compact(pods)).To(HaveLen(2), output)
		}
		expectTwo(`\[pod/(.*)/app\] step`, "Start a worker", "Delete the active Pod")
		expectTwo(`"name":"(.*)","active":true`, "Start a server", "Hand over", "Clean up")
	}, SpecTimeout(5*timeout))
})

// clone matches the commands that lead a reader to where the specs already are.
var clone = regexp.MustCompile(`(?m)^git clone .*\n`)

// expectOneCounter expects that both Pods of docs/snippets/worker.yaml run, and that one counts.
func expectOneCounter(ctx context.Context) {
	GinkgoHelper()
	w := workload{"default", "counter"}
	w.rolledOut(ctx, "deployment")
	w.waitRunning(ctx, 2)
	logs := func() string { return w.kubectl(ctx, "logs", "--selector=app=counter", "--container=app", "--tail=-1") }
	Eventually(logs).WithContext(ctx).WithTimeout(timeout).WithPolling(time.Second).Should(ContainSubstring("step 2\n"))
	Expect(strings.Count(logs()+"\n", "step 1\n")).To(Equal(1), "Pods that count")
}

// waitReply waits until a Pod with this role answers requests to the workload's Service.
func (w workload) waitReply(ctx context.Context, active bool) {
	GinkgoHelper()
	service, err := client.CoreV1().Services(w.namespace).Get(ctx, w.name, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	visitor := newServiceClient("http://" + service.Spec.ClusterIP)
	Eventually(visitor.probe).WithContext(ctx).WithTimeout(timeout).
		Should(And(HaveField("Err", BeNil()), HaveField("Active", active)))
}

// follow runs the shell commands under some headings of a document, and returns what they print. A
// code block without a language shows the output of the commands above it.
func follow(ctx context.Context, document string, headings ...string) string {
	GinkgoHelper()
	blocks := blocksOf(document)
	var all, last string
	for _, heading := range headings {
		ran := false
		for _, block := range blocks {
			switch {
			case block.Heading != heading:
			case block.Language == "sh":
				last, ran = shell(ctx, block.Code), true
				all += last
			case block.Language == "":
				expectPrinted(last, block.Code)
			}
		}
		Expect(ran).To(BeTrue(), "%s has no commands under %q", document, heading)
	}
	return all
}

func blocksOf(document string) []markdown.Block {
	GinkgoHelper()
	text, err := os.ReadFile("../../../" + document)
	Expect(err).NotTo(HaveOccurred())
	return markdown.Blocks(string(text))
}

// shell runs commands in the root of the repository. make install sets a short quarantine.
func shell(ctx context.Context, commands string) string {
	GinkgoHelper()
	By(commands)
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", commands)
	cmd.Dir = "../../.."
	cmd.Env = append(os.Environ(), "PODLEASE_CHART=charts/podlease", "HELMFLAGS=--set "+strings.Join(quickRedis, ","))
	output, err := cmd.CombinedOutput()
	Expect(err).NotTo(HaveOccurred(), "%s\n%s", commands, output)
	return string(output)
}

var (
	spaces = regexp.MustCompile(` +`)
	// varying matches the parts of names, ages and tokens that differ in each run.
	varying = regexp.MustCompile(`\w*\d\w*`)
)

// expectPrinted expects each line of the example in the output. Words with a digit may differ, and
// "…" stands for any text.
func expectPrinted(output, example string) {
	GinkgoHelper()
	for line := range strings.Lines(example) {
		pattern := varying.ReplaceAllString(regexp.QuoteMeta(strings.TrimSpace(line)), `\w+`)
		pattern = strings.ReplaceAll(pattern, "…", ".*")
		Expect(output).To(MatchRegexp("(?m)^ *" + spaces.ReplaceAllString(pattern, ` +`)))
	}
}
