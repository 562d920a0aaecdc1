package admission_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/testkit/markdown"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// manifestsOf returns the workloads and Services of a YAML file or a page, without fragments and templates.
func manifestsOf(file string) (found []*unstructured.Unstructured) {
	GinkgoHelper()
	content, err := os.ReadFile(file)
	Expect(err).NotTo(HaveOccurred())
	text := string(content)
	if strings.HasSuffix(file, ".md") {
		text = ""
		for _, block := range markdown.Blocks(string(content)) {
			if block.Language == "yaml" {
				text += "---\n" + block.Code
			}
		}
	}
	kinds := regexp.MustCompile(`^(Deployment|StatefulSet|DaemonSet|CronJob|Job|Service)$`)
	for _, document := range regexp.MustCompile(`(?m)^---\n`).Split(text, -1) {
		o := &unstructured.Unstructured{}
		if yaml.Unmarshal([]byte(document), &o.Object) == nil && kinds.MatchString(o.GetKind()) && o.GetName() != "" {
			found = append(found, o)
		}
	}
	return found
}

var _ = It("No manifest of the manual, the examples or the cluster suites is refused", func(ctx SpecContext) {
	workloads := 0
	for _, pattern := range []string{
		"README.md", "docs/*.md", "docs/*/*.md", "docs/snippets/*.yaml", "examples/*/manifest.yaml",
		"test/cluster/*/*.yaml", "test/cluster/*/testdata/*.yaml",
	} {
		files, _ := filepath.Glob("../../../" + pattern)
		Expect(files).NotTo(BeEmpty(), pattern)
		for _, file := range files {
			manifests := manifestsOf(file)
			if len(manifests) == 0 {
				continue
			}
			// Helm and kustomize write Services first, and only then does the webhook judge them.
			isService := func(o *unstructured.Unstructured) bool { return o.GetKind() == "Service" }
			others := slices.DeleteFunc(slices.Clone(manifests), isService)
			services := slices.DeleteFunc(manifests, func(o *unstructured.Unstructured) bool { return !isService(o) })
			ns := namespace(ctx)
			for _, o := range slices.Concat(services, others) {
				o.SetNamespace(ns)
				// The suites complete some manifests, so the API server itself may refuse one.
				switch err := objects.Create(ctx, o); {
				case err != nil:
					Expect(err).NotTo(MatchError(ContainSubstring("podlease")), file)
				case o.GetKind() != "Service":
					workloads++
				}
			}
		}
	}
	Expect(workloads).To(BeNumerically(">", 30))
})
