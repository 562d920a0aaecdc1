package chart_test

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// alerts returns the alerts of the chart.
func alerts(t *testing.T, values ...string) []map[string]any {
	t.Helper()
	values = append(values, "metrics.prometheusRule.enabled=true")
	rule := objects(t, template(t, values...))["PrometheusRule/podlease-system/podlease"]
	groups, _, err := unstructured.NestedSlice(rule.Object, "spec", "groups")
	if err != nil || len(groups) != 1 {
		t.Fatalf("found %d groups of alerts, want 1; error: %v", len(groups), err)
	}
	var found []map[string]any
	for _, r := range groups[0].(map[string]any)["rules"].([]any) {
		found = append(found, r.(map[string]any))
	}
	return found
}

// putRules writes alerts to a file, as Prometheus reads them. It evaluates them at the interval.
func putRules(t *testing.T, path, interval string, rules []map[string]any) {
	t.Helper()
	group := map[string]any{"name": "podlease", "interval": interval, "rules": rules}
	text, err := yaml.Marshal(map[string]any{"groups": []any{group}})
	if err != nil {
		t.Fatal(err)
	}
	put(t, path, string(text))
}

// The cases in testdata run in virtual time.
func TestAlertsFireAtFaultsOnly(t *testing.T) {
	t.Parallel()
	for file, values := range map[string][]string{
		"alerts.yaml":              nil,
		"alerts-of-readiness.yaml": nil,
		"alerts-of-clusters.yaml":  {"clusterName=east"},
	} {
		t.Run(file, func(t *testing.T) {
			cases, err := os.ReadFile(filepath.Join("testdata", file))
			if err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			putRules(t, filepath.Join(dir, "rules.yaml"), "30s", alerts(t, values...))
			put(t, filepath.Join(dir, file), string(cases))
			if out, err := run(t, "promtool", "test", "rules", filepath.Join(dir, file)); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

func TestEachAlertGetsYourLabelsAndKeepsItsSeverity(t *testing.T) {
	usual := alerts(t)
	for i, alert := range alerts(t, "metrics.prometheusRule.alertLabels.team=platform") {
		want := map[string]any{"team": "platform", "severity": usual[i]["labels"].(map[string]any)["severity"]}
		if got := alert["labels"].(map[string]any); !maps.Equal(got, want) {
			t.Errorf("%s has the labels %v, want %v", alert["alert"], got, want)
		}
	}
}
