package sidecarcmd

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cmdline/exit"
)

// section returns the part of docs/reference/sidecar.md under a heading of level two.
func section(t *testing.T, heading string) string {
	t.Helper()
	doc, err := os.ReadFile("../../../docs/reference/sidecar.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(doc), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("docs/reference/sidecar.md has no section %q", heading)
	}
	text, _, _ := strings.Cut(rest, "\n## ")
	return text
}

// matches returns the different texts that the pattern's only group matches, sorted.
func matches(pattern, text string) []string {
	var found []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// firstCells returns the first cells of a section's tables, which define flags.
func firstCells(text string) string {
	return strings.Join(matches(`(?m)^\| (.*?) \|`, text), "\n")
}

func TestDocumentationHasTheFlagsOfTheHelp(t *testing.T) {
	var help bytes.Buffer
	if code := Run(t.Context(), "", []string{"--help"}, nil, &help, os.Stderr); code != exit.OK {
		t.Fatalf("--help exits with %d, want 0", code)
	}
	got := matches("`(--[a-z-]+)`", firstCells(section(t, "Flags")))
	want := slices.DeleteFunc(
		matches(`(?m)^  (--[a-z-]+)`, help.String()), func(name string) bool { return name == "--version" },
	)
	if !slices.Equal(got, want) {
		t.Errorf("docs/reference/sidecar.md and --help differ:\n docs: %v\n help: %v", got, want)
	}
}

func TestDocumentationHasTheExitCodes(t *testing.T) {
	got := matches(`(?m)^\| (\d+) \|`, section(t, "Ending"))
	var want []string
	for _, code := range []int{exit.OK, exit.Other, exit.Settings, exit.Unfit, exit.Lost} {
		want = append(want, strconv.Itoa(code))
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("docs/reference/sidecar.md lists exit codes %v, the program has %v", got, want)
	}
}
