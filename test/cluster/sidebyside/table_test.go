package sidebyside_test

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	. "github.com/onsi/gomega"
)

const (
	page        = "README.md"
	tableHeader = "| row | event | finished jobs | failed requests | without work | podlease may cost |\n" +
		"| --- | --- | --- | --- | --- | --- |\n"
)

var (
	tableLines = regexp.MustCompile(regexp.QuoteMeta(tableHeader) + `((?:\|.*\n)*)`)
	publishing sync.Mutex
)

// publish writes the result of a row to the page.
func publish(t *testing.T, r row, got comparison) {
	publishing.Lock()
	defer publishing.Unlock()
	g := NewWithT(t)
	text, err := os.ReadFile(page)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.WriteFile(page, []byte(withLine(g, string(text), rows, r.line(got))), 0o600)).To(Succeed())
}

// withLine adds or replaces a line of the table. It drops the lines of rows that are not known.
func withLine(g Gomega, text string, known map[string]row, line string) string {
	found := tableLines.FindStringSubmatchIndex(text)
	g.Expect(found).NotTo(BeNil(), "%s has no table that begins with\n%s", page, tableHeader)
	lines := map[string]string{}
	for l := range strings.Lines(text[found[2]:found[3]] + line) {
		name := strings.Trim(strings.Fields(l)[1], "`")
		if _, ok := known[name]; ok {
			lines[name] = l
		}
	}
	return text[:found[2]] + strings.Join(slices.Sorted(maps.Values(lines)), "") + text[found[3]:]
}

// line returns the row's line of the table. Each cell has the control first.
func (r row) line(got comparison) string {
	control, podlease := got.control, got.podlease
	event, jobs, requests := r.event, "–", "–"
	if r.want != "" {
		event += "; in both, " + r.want
	}
	if control.finished+podlease.finished > 0 {
		jobs = fmt.Sprintf("%d / %d", control.finished, podlease.finished)
	}
	if r.client != nil {
		requests = fmt.Sprintf("%d of %d / %d of %d", control.failed, control.requests, podlease.failed, podlease.requests)
	}
	return fmt.Sprintf("| %#q | %s | %s | %s | %.1f / %s | %v |\n",
		r.name, event, jobs, requests, control.idle.Seconds(), seconds(podlease.idle), r.bound)
}

func (b bound) String() string {
	var costs []string
	if b.jobs > 0 {
		costs = append(costs, fmt.Sprint(b.jobs, " jobs"))
	}
	if b.requests > 0 {
		costs = append(costs, fmt.Sprint(b.requests, " requests"))
	}
	if b.idle > 0 {
		costs = append(costs, fmt.Sprint(b.idle.Seconds(), " s"))
	}
	if costs == nil {
		return "nothing"
	}
	return strings.Join(costs, ", ") + ": " + b.why
}

func TestARunUpdatesOnlyItsRows(t *testing.T) {
	g := NewWithT(t)
	text := func(lines string) string { return "before\n\n" + tableHeader + lines + "\n| `a` | another table |\n" }
	known := map[string]row{"a": {}, "b": {}, "c": {}}
	got := withLine(g, text("| `b` | old |\n| `c` | old |\n| `gone` | old |\n"), known, "| `b` | new |\n")
	g.Expect(withLine(g, got, known, "| `a` | new |\n")).To(Equal(text("| `a` | new |\n| `b` | new |\n| `c` | old |\n")))
}
