package chart_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// dashboardQueries returns the queries of the dashboard by panel and letter, such as "Renewals A".
// They cover the last 6 hours of the locks that match a regular expression.
func dashboardQueries(t *testing.T, locks string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(chart, "dashboard.json"))
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ RefID, Expr string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$lock", locks, "$__rate_interval", "2m", "$__range_s", "21600", "$__range", "6h")
	queries := map[string]string{}
	for _, p := range dashboard.Panels {
		for _, q := range p.Targets {
			queries[p.Title+" "+q.RefID] = variables.Replace(q.Expr)
		}
	}
	return queries
}

func TestEachPanelShowsTheRightNumber(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/dashboard.yaml")
	if err != nil {
		t.Fatal(err)
	}
	cases := string(text)
	for name, query := range dashboardQueries(t, ".*") {
		if !strings.Contains(cases, "expr: "+name) {
			t.Errorf("testdata/dashboard.yaml has no case for %s", name)
		}
		cases = strings.ReplaceAll(cases, "expr: "+name, "expr: "+strconv.Quote(query))
	}
	file := filepath.Join(t.TempDir(), "dashboard.yaml")
	put(t, file, cases)
	if out, err := run(t, "promtool", "test", "rules", file); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
