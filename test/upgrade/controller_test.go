package upgrade_test

import (
	"os"
	"path/filepath"
	"strings"

	"sigs.k8s.io/yaml"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// specOfTheConfiguration matters because an old controller reads the new ConfigMap if it restarts
// during an upgrade, or if the values pin its image.
func specOfTheConfiguration(old, now *version) {
	It("writes a default configuration that the released controller accepts", func(ctx SpecContext) {
		dir := GinkgoT().TempDir()
		file, kubeconfig := filepath.Join(dir, "config.yaml"), filepath.Join(dir, "missing")
		Expect(os.WriteFile(file, configurationIn(must(installation{version: now}.render(ctx))), 0o600)).To(Succeed())

		// The controller checks its configuration first, and then stops at the missing kubeconfig.
		_, err := old.tree(ctx).Run(ctx, string(old.program(ctx, "podlease-controller")),
			"--config="+file, "--namespace=podlease-system", "--kubeconfig="+kubeconfig)
		Expect(err).To(MatchError(ContainSubstring(kubeconfig + ": no such file")))
	}, SpecTimeout(timeout))
}

func configurationIn(manifests string) []byte {
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		var object struct{ Data map[string]string }
		Expect(yaml.Unmarshal([]byte(document), &object)).To(Succeed())
		if text, found := object.Data["config.yaml"]; found {
			return []byte(text)
		}
	}
	Fail("the chart has no ConfigMap with config.yaml")
	return nil
}
