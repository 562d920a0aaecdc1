package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cmdline/exit"
)

// matches returns the different texts that the pattern's only group matches, sorted.
func matches(pattern, text string) []string {
	var found []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// source returns the code of the controller's packages below a directory.
func source(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir("../../internal/controller/"+dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		all.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

func TestDocumentationListsWhatTheControllerHas(t *testing.T) {
	var doc string
	for _, page := range []string{"controller.md", "metrics.md"} {
		text, err := os.ReadFile("../../docs/reference/" + page)
		if err != nil {
			t.Fatal(err)
		}
		doc += string(text)
	}
	var help bytes.Buffer
	if code := run(t.Context(), []string{"--help"}, nil, &help, os.Stderr); code != exit.OK {
		t.Fatalf("--help exits with %d, want 0", code)
	}
	for heading, want := range map[string][]string{
		"Flags":                     matches(`(?m)^  (--[a-z-]+)`, help.String()),
		"Configuration":             matches(`json:"(\w+)`, source(t, "config")),
		"Metrics of the controller": matches(`Name: +"(podlease_\w+)"`, source(t, "")),
		"Events of the controller":  matches(`\.(?:Eventf|addEvent)\([^"]*"(\w+)"`, source(t, "")),
	} {
		_, section, _ := strings.Cut(doc, "\n## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		firstCells := strings.Join(matches("(?m)^\\| (`.*?) \\|", section), " ")
		if got := matches(`([\w-]+)`, firstCells); len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s in docs/reference:\n docs: %v\n code: %v", heading, got, want)
		}
	}
}
