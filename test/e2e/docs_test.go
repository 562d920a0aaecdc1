package e2e_test

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/testkit/markdown"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// These specs run the commands of the documentation, as a reader does.
var _ = Describe("The documentation", Ordered, ContinueOnFailure, func() {
	BeforeAll(func(ctx context.Context) {
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(func(ctx context.Context) {
			kubectl(ctx, "delete", "deployment,service", "orders", "hello", "--ignore-not-found")
			uninstall(ctx)
		})
	}, NodeTimeout(timeout))

	It("adds podlease to a running Deployment, and removes it again", smoke, func(ctx context.Context) {
		w := workload{"default", "orders"}
		w.deploy(ctx, 3)
		kubectl(ctx, "expose", "deployment", "orders", "--port=80", "--target-port=8080")
		w.rolledOut(ctx, "deployment")
		follow(ctx, "README.md", "Install", "Quick start in Kubernetes")
		w.waitReply(ctx, true)
		follow(ctx, "docs/adopt.md", "Before you start", "Go back")
		w.waitReply(ctx, false)
	}, SpecTimeout(3*timeout))

	It("shows a hand-over in the tutorial", smoke, func(ctx context.Context) {
		follow(ctx, "docs/tutorial.md", "Install podlease", "Start an app", "Make one Pod active")
		workload{"default", "hello"}.waitReply(ctx, true) // a reader is slower than the endpoints
		output := follow(ctx, "docs/tutorial.md", "Delete the active Pod", "Clean up")
		replies := regexp.MustCompile(`"name":"(.*)","active":true`).FindAllStringSubmatch(output, -1)
		Expect(replies).To(HaveLen(2))
		Expect(replies[0][1]).NotTo(Equal(replies[1][1]), "the same Pod answers after its deletion")
	}, SpecTimeout(3*timeout))
})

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
	text, err := os.ReadFile("../../" + document)
	Expect(err).NotTo(HaveOccurred())
	blocks := markdown.Blocks(string(text))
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

// shell runs commands in the root of the repository. The chart uses the images that the cluster
// has.
func shell(ctx context.Context, commands string) string {
	GinkgoHelper()
	By(commands)
	withImages := "charts/podlease --set " + strings.Join(images, ",")
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c",
		strings.ReplaceAll(commands, "charts/podlease", withImages))
	cmd.Dir = "../.."
	output, err := cmd.CombinedOutput()
	Expect(err).NotTo(HaveOccurred(), "%s\n%s", commands, output)
	return string(output)
}

var (
	spaces = regexp.MustCompile(` +`)
	// varying matches the parts of names, ages and tokens that differ in each run.
	varying = regexp.MustCompile(`\w*\d\w*`)
)

// expectPrinted expects each line of the example in the output. Words with a digit may differ.
func expectPrinted(output, example string) {
	GinkgoHelper()
	for line := range strings.Lines(example) {
		pattern := varying.ReplaceAllString(regexp.QuoteMeta(strings.TrimSpace(line)), `\w+`)
		Expect(output).To(MatchRegexp("(?m)^" + spaces.ReplaceAllString(pattern, ` +`)))
	}
}
