package chart_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestOneValueMovesAllImages(t *testing.T) {
	for name := range strings.Lines(string(template(t, "image.registry=r.example:5000/mirror"))) {
		if strings.Contains(name, "ghcr.io") || strings.Contains(name, "docker.io") {
			t.Errorf("image.registry does not change %s", strings.TrimSpace(name))
		}
	}
}

// The chart's own Pods must start while the webhook is down.
func TestPodsOfTheChartDeclineInjection(t *testing.T) {
	for k, o := range objects(t, template(t)) {
		if o.GetKind() != "Deployment" && o.GetKind() != "StatefulSet" {
			continue
		}
		value, _, _ := unstructured.NestedString(o.Object, "spec", "template", "metadata", "labels", "podlease.io/inject")
		if value != "false" {
			t.Errorf("%s: podlease.io/inject is %q, want false", k, value)
		}
	}
}

var metricName = regexp.MustCompile(`podlease_[a-z_]+|\bup\b`)

// exportedMetrics returns the names of metrics in the source code.
func exportedMetrics(t *testing.T) map[string]bool {
	t.Helper()
	exported := map[string]bool{"up": true} // Prometheus adds it
	for _, root := range []string{"../../../pkg", "../../../cmd", "../../../internal"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			for _, name := range regexp.MustCompile(`"podlease_[a-z_]+"`).FindAllString(string(text), -1) {
				exported[strings.Trim(name, `"`)] = true
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return exported
}

// An alert on a metric that no program exports would never fire.
func TestAlertsUseExportedMetrics(t *testing.T) {
	exported := exportedMetrics(t)
	rule := objects(t, template(t, "metrics.prometheusRule.enabled=true"))["PrometheusRule/podlease-system/podlease"]
	groups, _, _ := unstructured.NestedSlice(rule.Object, "spec", "groups")
	rules := groups[0].(map[string]any)["rules"].([]any)
	if len(rules) < 5 {
		t.Errorf("found %d alerts, want at least 5", len(rules))
	}
	for _, r := range rules {
		names := metricName.FindAllString(r.(map[string]any)["expr"].(string), -1)
		if len(names) == 0 {
			t.Errorf("the alert %v uses no metric", r)
		}
		for _, name := range names {
			if !exported[name] {
				t.Errorf("no program exports %s", name)
			}
		}
	}
}
