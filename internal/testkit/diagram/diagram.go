// Package diagram keeps the diagrams of docs/architecture.md equal to the transition tables in the
// code.
package diagram

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// Transition is an arrow from one state to another.
type Transition struct{ From, To, When string }

// Check fails if the document does not show the transitions below the comment <!-- name -->. With
// the flag -rewrite it writes them there.
func Check(t *testing.T, document, name string, transitions []Transition) {
	t.Helper()
	raw, err := os.ReadFile(document)
	if err != nil {
		t.Fatal(err)
	}
	text := string(raw)
	begin, end := "<!-- "+name+" -->\n", "<!-- end of "+name+" -->\n"
	before, rest, found := strings.Cut(text, begin)
	_, after, ended := strings.Cut(rest, end)
	if !found || !ended {
		t.Fatalf("%s has no lines %q and %q", document, begin, end)
	}
	want := before + begin + "\n" + draw(transitions) + "\n" + end + after
	if f := flag.Lookup("rewrite"); f != nil && f.Value.String() == "true" {
		if err := os.WriteFile(document, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	if text != want {
		t.Errorf("%s does not show the present table of the %s: run this test with -rewrite", document, name)
	}
}

// draw makes one arrow for each pair of states.
func draw(transitions []Transition) string {
	var order, names []string
	causes := map[string][]string{}
	for _, t := range transitions {
		for _, name := range []string{t.From, t.To} {
			if id(name) != name && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}

		arrow := fmt.Sprintf("%s --> %s", id(t.From), id(t.To))
		if causes[arrow] == nil {
			order = append(order, arrow)
		}
		causes[arrow] = append(causes[arrow], t.When)
	}

	var b strings.Builder
	b.WriteString("```mermaid\nstateDiagram-v2\n")
	for _, name := range names {
		fmt.Fprintf(&b, "    state %q as %s\n", name, id(name))
	}
	for _, arrow := range order {
		fmt.Fprintf(&b, "    %s: %s\n", arrow, strings.Join(causes[arrow], "<br>"))
	}
	b.WriteString("```\n")
	return b.String()
}

// id is a state's name without spaces, which Mermaid does not allow in an arrow.
func id(name string) string { return strings.ReplaceAll(name, " ", "_") }
