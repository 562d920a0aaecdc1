package chart_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/podlease/podlease/internal/testkit/release"

	. "github.com/onsi/gomega"
)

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
func TestTemplatesNeedNoKeyThatTheLastReleaseLacks(t *testing.T) {
	g := NewWithT(t)
	values := filepath.Join(releasedChart(t, release.Last()), "values.yaml")
	text, err := os.ReadFile(values)
	g.Expect(err).NotTo(HaveOccurred())
	reusing := t.TempDir()
	g.Expect(os.CopyFS(reusing, os.DirFS(chart))).To(Succeed())
	put(t, filepath.Join(reusing, "values.yaml"), string(text))
	const more = "--set=quorums.own.nodes={rediss://a:1},quorums.own.secretName=own,quorums.own.namespaces=all," +
		"networkPolicy.enabled=true," +
		"metrics.podMonitor.enabled=true,metrics.serviceMonitor.enabled=true,metrics.prometheusRule.enabled=true"
	g.Expect(manifests(t, reusing, more)).To(Equal(manifests(t, chart, "--values", values, more)))
}

// Reused values from before the last release would render an alert with an empty "for".
func TestValuesThatTheChartCannotFollowAreRefusedByName(t *testing.T) {
	for value, name := range map[string]string{
		"metrics.prometheusRule.activeUnreadyFor=null": "activeUnreadyFor",
		"heartbeats=null":        "heartbeats",
		"priorityClass=null":     "priorityClass",
		"controller.replicas=3":  "replicas",
		"controller.image.tag=7": "image",
	} {
		_, err := run(t, "helm", "template", "podlease", chart, "--kube-version=1.37.0", "--set="+value)
		NewWithT(t).Expect(err).To(MatchError(MatchRegexp(`(?s)specifications of the schema.*`+name)), value)
	}
}

func TestDurationsMayHaveFractions(t *testing.T) {
	NewWithT(t).Expect(manifests(t, chart, "--set=controller.drain=1.5s,sidecar.quarantine=0.5m")).
		To(And(ContainSubstring("--drain=1.5s"), ContainSubstring(`quarantine: "0.5m"`)))
}
