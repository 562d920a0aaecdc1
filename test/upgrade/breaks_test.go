package upgrade_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const breaksFile = "testdata/breaks.txt"

// knownBreaks returns each intended break, with the words of its step in the changelog.
func knownBreaks() map[string]string {
	steps, step := map[string]string{}, ""
	for line := range strings.Lines(string(must(os.ReadFile(breaksFile)))) {
		line = strings.TrimSpace(line)
		switch words, isStep := strings.CutPrefix(line, "step: "); {
		case isStep:
			step = words
		case line == "":
			step = ""
		case !strings.HasPrefix(line, "#"):
			steps[line] = step
		}
	}
	return steps
}

// expectOnlyKnownBreaks also fails if a known break is repaired, so that it cannot return unnoticed.
func expectOnlyKnownBreaks(kind string, found []string) {
	GinkgoHelper()
	known := slices.DeleteFunc(slices.Collect(maps.Keys(knownBreaks())), func(line string) bool {
		return !strings.HasPrefix(line, kind+": ")
	})
	found = prefixed(kind+": ", found)
	if broken := without(found, known); len(broken) > 0 {
		Fail(fmt.Sprintf("users of the last release rely on these: restore them, or list them in %s and the changelog:\n%s",
			breaksFile, strings.Join(broken, "\n")))
	}
	if repaired := without(known, found); len(repaired) > 0 {
		Fail(fmt.Sprintf("these work again: remove them from %s:\n%s", breaksFile, strings.Join(repaired, "\n")))
	}
}

func specOfTheChangelog(now *version) {
	It("has a step in the changelog for each break", func(ctx SpecContext) {
		_, steps, _ := strings.Cut(string(now.read(ctx, "CHANGELOG.md")), "\n### Upgrade steps\n")
		steps, _, _ = strings.Cut(steps, "\n#")
		for broken, words := range knownBreaks() {
			Expect(words).NotTo(BeEmpty(), "%s has no step", broken)
			Expect(steps).To(ContainSubstring(words), "the step for %s", broken)
		}
	}, SpecTimeout(timeout))
}
