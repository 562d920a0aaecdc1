package chart_test

import (
	"os"
	"path/filepath"
	"strings"

	. "github.com/onsi/gomega"
)

// These stories use Helm as Flux does: it takes over the objects of others, and has a post-renderer
// that is built on kustomize.

func refusesSecondInstallation(i installation) {
	second := func(release, path, in string) error {
		_, err := i.run(i.helmTool, []string{
			"install", release, path, "--namespace", in, "--take-ownership", "--disable-openapi-validation",
		})
		return err
	}
	namesTheFirst := MatchError(ContainSubstring(
		"podlease is already installed in the namespace podlease-system by the release podlease, and"))
	i.install(chart)
	i.Expect(second("podlease", chart, "default")).To(namesTheFirst)
	i.Expect(second("shop", parentChart(i.t), namespace)).To(namesTheFirst)

	i.kubectl("annotate", "mutatingwebhookconfiguration/podlease", // as in an installation by Argo CD
		"meta.helm.sh/release-name-", "meta.helm.sh/release-namespace-")
	i.Expect(second("podlease", chart, "default")).
		To(MatchError(ContainSubstring("already installed in the namespace podlease-system, and")))
	i.install(chart, "--take-ownership")
}

func namesPostRenderStrategy(i installation) {
	const cure = "postRenderStrategy: nohooks"
	kustomized := func(flags ...string) (manifests string, err error) {
		out, err := i.run(i.helmTool, append([]string{
			"template", "shop", parentChart(i.t), "--dry-run=server", "--kube-version=1.34.0", "--disable-openapi-validation",
		}, flags...))
		i.Expect(err).NotTo(HaveOccurred())
		dir := i.t.TempDir()
		put(i.t, filepath.Join(dir, "all.yaml"), string(out))
		put(i.t, filepath.Join(dir, "kustomization.yaml"), "resources: [all.yaml]")
		_, err = run(i.t, "kubectl", "kustomize", dir)
		return string(out), err
	}
	withHooks, err := kustomized()
	i.Expect(err).To(MatchError(ContainSubstring("podlease-installing")))
	i.Expect(strings.Split(withHooks, "\n")).To(ContainElement(
		And(ContainSubstring("name: podlease-installing"), ContainSubstring(cure))))
	i.Expect(os.ReadFile("../../../docs/platforms.md")).To(ContainSubstring(cure))
	i.Expect(kustomized("--no-hooks")).Error().NotTo(HaveOccurred())
}
