package chart_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/testkit/release"

	. "github.com/onsi/gomega"
)

// firstRelease has the deprecated values.
var firstRelease = release.All()[0]

// releasedChart returns the folder with the chart of a release.
func releasedChart(t *testing.T, r release.Release) string {
	t.Helper()
	tree, err := r.Checkout(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return tree.Path("charts/podlease")
}

// manifests renders the chart in a folder with flags of helm.
func manifests(t *testing.T, path string, flags ...string) string {
	t.Helper()
	return manifestsOf(t, "helm", path, flags...)
}

// manifestsOf is like manifests, with the given version of Helm.
func manifestsOf(t *testing.T, helm, path string, flags ...string) string {
	t.Helper()
	out, err := run(t, helm, append([]string{"template", "podlease", path, "--kube-version=1.37.0"}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

// With --reuse-values, Helm replaces values.yaml by that of the installed release, so newer keys
// are absent.
func TestTemplatesNeedNoKeyThatAReleaseLacks(t *testing.T) {
	g := NewWithT(t)
	for _, r := range release.All() {
		values := filepath.Join(releasedChart(t, r), "values.yaml")
		text, err := os.ReadFile(values)
		g.Expect(err).NotTo(HaveOccurred())
		reusing := t.TempDir()
		g.Expect(os.CopyFS(reusing, os.DirFS(chart))).To(Succeed())
		put(t, filepath.Join(reusing, "values.yaml"), string(text))
		const more = "--set=quorums.own.nodes={a:1},quorums.own.secretName=own,networkPolicy.enabled=true," +
			"metrics.podMonitor.enabled=true,metrics.serviceMonitor.enabled=true,metrics.prometheusRule.enabled=true"
		g.Expect(manifests(t, reusing, more)).To(Equal(manifests(t, chart, "--values", values, more)), r.Name)
	}
}

func TestAddedValuesAreCopiesOfTheDefaults(t *testing.T) {
	NewWithT(t).Expect(manifests(t, chart, "--values", chart+"/added-values.yaml")).To(Equal(manifests(t, chart)))
}

func TestDeprecatedValuesActLikeTheirSuccessors(t *testing.T) {
	values := []string{
		"image.repository=r.example/c", "image.tag=7", "image.pullPolicy=Never", "resources.requests.cpu=1",
		"resources.limits=null", "nodeSelector.disk=ssd", "tolerations[0].operator=Exists", "affinity.nodeAffinity.a=b",
		"topologySpreadConstraints[0].maxSkew=2", "priorityClassName=high", "podAnnotations.a=b", "podLabels.c=d",
		"serviceAccount.annotations.e=f", "podDisruptionBudget.enabled=false",
	}
	for name, c := range map[string]struct{ given, want string }{
		"values that kept their names": {"controller." + strings.Join(values, ",controller."), strings.Join(values, ",")},
		"no replicas":                  {"controller.replicas=0", "replicaCount=0"},
		"a changed successor wins": {
			"controller.replicas=3,replicaCount=0,controller.image.tag=a,image.tag=b", "replicaCount=0,image.tag=b",
		},
		"fields of both add up": {"controller.podLabels.a=b,podLabels.c=d", "podLabels.a=b,podLabels.c=d"},
	} {
		NewWithT(t).Expect(manifests(t, chart, "--set", c.given)).To(Equal(manifests(t, chart, "--set", c.want)), name)
	}
}

func TestDurationsMayHaveFractions(t *testing.T) {
	NewWithT(t).Expect(manifests(t, chart, "--set=controller.drain=1.5s,sidecar.quarantine=0.5m")).
		To(And(ContainSubstring("--drain=1.5s"), ContainSubstring(`quarantine: "0.5m"`)))
}
