package advice

import (
	"fmt"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// Limits of the text of a refusal. Its line for podlease.io/accept still has each name.
const (
	mostRefusedParts  = 50
	mostOtherRefusals = 10
)

// Refusal returns the text that refuses the workload for these findings: each problem, with its remedies
// on numbered lines. It ends with the line that accepts all parts.
func (w Workload) Refusal(findings []Finding) string {
	var others, parts []Finding
	names := podsettings.Accepted(w.Template.Annotations)
	for _, f := range findings {
		if !f.IsPart() {
			others = append(others, f)
			continue
		}
		parts = append(parts, f)
		if !slices.Contains(names, f.Subject) {
			names = append(names, f.Subject)
		}
	}

	var lines []string
	shown := slices.Concat(others[:min(len(others), mostOtherRefusals)], parts[:min(len(parts), mostRefusedParts)])
	for _, f := range shown {
		lines = append(lines, f.Problem)
		for n, r := range f.withAccept() {
			line := fmt.Sprintf("  %d. %s", n+1, r.Text)
			if r.Cost != "" {
				line += " (cost: " + r.Cost + ")"
			}
			lines = append(lines, line)
		}
	}

	if len(parts) > 0 {
		lines = append(lines, fmt.Sprintf("to accept these parts, write under %s.metadata.annotations:", w.Path),
			fmt.Sprintf("  %s: %s", annotations.Accept, strings.Join(names, ",")), DoesNotFit)
	}
	return strings.Join(lines, "\n")
}
