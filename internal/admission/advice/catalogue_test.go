package advice

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/admission/podplan"
)

func submatches(t *testing.T, file, pattern string) (texts []string) {
	text, err := os.ReadFile(file)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		texts = append(texts, match[1])
	}
	if len(texts) == 0 {
		t.Fatalf("%s has no %s: %v", file, pattern, err)
	}
	return texts
}

func TestEachKindHasARow(t *testing.T) {
	kinds := submatches(t, "../podplan/finding.go", `FindingKind = "(.*)"`)
	for _, kind := range kinds {
		if !slices.ContainsFunc(catalogue, func(r row) bool { return string(r.kind) == kind }) {
			t.Errorf("the kind %s has no row in the catalogue", kind)
		}
	}
	for _, r := range catalogue {
		if r.Audience == 0 || r.check == nil && !slices.Contains(kinds, string(r.kind)) {
			t.Errorf("no user can see the kind %s: give its row an audience and a check", r.kind)
		}
	}
}

func TestAKindWithoutARowGetsTheRatingOfItsCheck(t *testing.T) {
	for _, r := range catalogue {
		if got := r.rate(podplan.Finding{Kind: "unlisted"}); got.Kind != "unlisted" || got.Rating != r.Rating {
			t.Errorf("the check of %s gives %#v, want the kind unlisted and the rating %+v", r.kind, got, r.Rating)
		}
	}
}

func TestEachRowHasItsSectionInTheRunbook(t *testing.T) {
	headings := submatches(t, "../../../docs/runbook.md", `(?m)^##+ (.*)`)
	for _, r := range catalogue {
		isSection := func(h string) bool { return strings.ReplaceAll(strings.ToLower(h), " ", "-") == r.Section }
		if !slices.ContainsFunc(headings, isSection) {
			t.Errorf("%s: docs/runbook.md has no section #%s", r.kind, r.Section)
		}
	}
}
