package chart_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// dashboardQueries returns the queries of the dashboard by panel and letter, such as "Renewals A".
// They cover the last 6 hours of the clusters and locks that match the regular expressions.
func dashboardQueries(t *testing.T, clusters, locks string) map[string]string {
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
	variables := strings.NewReplacer("$cluster", clusters, "$lock", locks,
		"$__rate_interval", "2m", "$__range_s", "21600", "$__range", "6h")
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
	series := regexp.MustCompile(`(?m)^(  - \{series: '\w+\{)(.*values: )(.*)\}$`)
	const (
		production = `${1}cluster="production",${2}${3}}`
		staging    = `${1}cluster="staging",${2}1+1x200}`
	)
	for name, c := range map[string]struct{ chosen, eachSeries string }{
		"no series has a cluster":            {".*", "$0"},
		"another cluster has the same names": {"production", production + "\n" + staging},
	} {
		t.Run(name, func(t *testing.T) {
			cases := series.ReplaceAllString(readCases(t, "dashboard.yaml"), c.eachSeries)
			for panel, query := range dashboardQueries(t, c.chosen, ".*") {
				if !strings.Contains(cases, "expr: "+panel) {
					t.Errorf("testdata/dashboard.yaml has no case for %s", panel)
				}
				cases = strings.ReplaceAll(cases, "expr: "+panel, "expr: "+strconv.Quote(query))
			}
			runCases(t, cases, nil)
		})
	}
}
