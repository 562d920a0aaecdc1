package docs_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestThePageOnMonitoringHasEachAlertOfTheChart(t *testing.T) {
	page, values := read(t, root+"/docs/monitoring.md"), read(t, root+"/charts/podlease/values.yaml")
	pattern := regexp.MustCompile(
		`(?s)- alert: (\w+).*?\n +for: ([^\n]+)\n.*?labels: \{\{ \$(\w+).*?\$runbook \}\}#(\S+)`)
	alerts := pattern.FindAllStringSubmatch(read(t, root+"/charts/podlease/templates/monitoring.yaml"), -1)
	for _, alert := range alerts {
		name, after, severity, section := alert[1], alert[2], alert[3], alert[4]
		if key, isValue := strings.CutPrefix(strings.TrimSuffix(after, " }}"), "{{ $rule."); isValue {
			_, rest, _ := strings.Cut(values, " "+key+": ")
			after, _, _ = strings.Cut(rest, "\n")
		}
		row := fmt.Sprintf("| [%#q](runbook.md#%s) | %s | %s | ", name, section, severity, after)
		if !strings.Contains(page, row) {
			t.Errorf("docs/monitoring.md has no row that begins with %s", row)
		}
	}
	if rows := strings.Count(page, "\n| [`Podlease"); rows != len(alerts) || rows < 5 {
		t.Errorf("docs/monitoring.md has %d alerts, and the chart %d: want the same, and at least 5", rows, len(alerts))
	}
}
