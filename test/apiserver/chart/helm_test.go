package chart_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// withEachHelm runs a test with Helm 3 and with Helm 4 at once. The test gets the name of the tool.
// $HELM and $HELM4 select other programs.
func withEachHelm(t *testing.T, test func(t *testing.T, helm string)) {
	t.Helper()
	for version, helm := range map[string]string{"v3": "helm", "v4": "helm4"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			NewWithT(t).Expect(run(t, helm, "version", "--short")).To(HavePrefix(version))
			test(t, helm)
		})
	}
}

// parentChart returns the folder of a chart that depends on podlease.
func parentChart(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	NewWithT(t).Expect(os.CopyFS(dir, os.DirFS("testdata/parent"))).To(Succeed())
	NewWithT(t).Expect(os.CopyFS(filepath.Join(dir, "charts", "podlease"), os.DirFS(chart))).To(Succeed())
	return dir
}

func TestEachHelmRendersTheSameObjectsAloneAndAsADependency(t *testing.T) {
	const ofPods = `PODLabels={"sidecar.istio.io/inject":"false","istio.io/dataplane-mode":"none"},` +
		`PODAnnotations={"linkerd.io/inject":"disabled"}` // the defaults of a dependency
	noMesh := "--set-json=" + strings.ReplaceAll(ofPods, "POD", "pod") + "," +
		strings.ReplaceAll(ofPods, "POD", "quorumDefaults.deploy.pod")
	parent := parentChart(t)
	for name, values := range map[string]string{
		"defaults": "replicaCount=2",
		"own nodes": "quorums.default.nodes={rediss://a},quorums.default.secretName=own," +
			"quorumDefaults.namespaces=all",
		"a second quorum": "quorums.eu.deploy.enabled=true,quorums.eu.deploy.tls.enabled=true",
		"removed defaults": "resources.limits=null,podSecurityContext.runAsUser=null," +
			"quorumDefaults.deploy.enabled=null,quorumDefaults.deploy.podSecurityContext.fsGroup=null",
	} {
		t.Run(name, func(t *testing.T) {
			want := objects(t, []byte(manifests(t, chart, "--set", values, noMesh)))
			ofParent := regexp.MustCompile(`[^,]+`).ReplaceAllString(values, "podlease.$0")
			withEachHelm(t, func(t *testing.T, helm string) {
				g := NewWithT(t)
				g.Expect(objects(t, []byte(manifestsOf(t, helm, chart, "--set", values, noMesh)))).To(BeComparableTo(want))

				got := objects(t, []byte(manifestsOf(t, helm, parent, "--set", ofParent)))
				delete(got, "Deployment//orders")
				g.Expect(got).To(BeComparableTo(want))
			})
		})
	}
}

func TestAParentChartCanTurnPodleaseOff(t *testing.T) {
	withEachHelm(t, func(t *testing.T, helm string) {
		got := manifestsOf(t, helm, parentChart(t), "--set=podlease.enabled=false")
		NewWithT(t).Expect(objects(t, []byte(got))).To(HaveLen(1))
	})
}
