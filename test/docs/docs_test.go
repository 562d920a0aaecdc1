// Package docs_test compares the documentation with the code. Code examples are copies of tested
// code, links have a target, and a test shows each fault of docs/guarantees.md.
package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/testkit/markdown"
)

const root = "../.."

// documents returns the paths of all Markdown files in the repository.
func documents(t *testing.T) []string {
	t.Helper()
	var found []string
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		hidden := path != root && strings.HasPrefix(d.Name(), ".") && d.Name() != ".github"
		generated := d.Name() == "node_modules" || d.Name() == "build"
		switch {
		case d.IsDir() && (hidden || generated):
			return filepath.SkipDir
		case strings.HasSuffix(path, ".md"):
			found = append(found, path)
		}
		return nil
	})
	if err != nil || len(found) < 10 {
		t.Fatalf("found %d Markdown files, want at least 10; error: %v", len(found), err)
	}
	return found
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// prose returns the text without its code blocks, because code can look like a link.
func prose(text string) string {
	return regexp.MustCompile("(?s)\n *```.*?\n *```").ReplaceAllString(text, "")
}

var link = regexp.MustCompile(`\]\(([^)\s]+)\)`)

func TestLinksHaveATarget(t *testing.T) {
	headings := map[string]map[string]bool{} // by page
	for _, document := range documents(t) {
		for _, m := range link.FindAllStringSubmatch(prose(read(t, document)), -1) {
			if strings.Contains(m[1], "://") || strings.HasPrefix(m[1], "mailto:") {
				continue
			}
			path, anchor, _ := strings.Cut(m[1], "#")
			target := document
			if path != "" {
				target = filepath.Join(filepath.Dir(document), path)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: link %s: %v", document, m[1], err)
				continue
			}
			if anchor != "" && headings[target] == nil {
				headings[target] = anchors(read(t, target))
			}
			if anchor != "" && !headings[target][anchor] {
				t.Errorf("%s: link %s: the target has no such heading", document, m[1])
			}
		}
	}
}

// anchors returns the anchor of each heading, as GitHub creates it.
func anchors(text string) map[string]bool {
	found := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(prose(text), -1) {
		name := regexp.MustCompile(`[^\p{L}\p{N} _-]`).ReplaceAllString(strings.ToLower(m[1]), "")
		found[strings.ReplaceAll(name, " ", "-")] = true
	}
	return found
}

var from = regexp.MustCompile(`^From \[.*\]\((.*)\):$`)

// A code block after a line "From [file](path):" must be a copy of lines in that file. In
// fencing.md, every code block with a language needs such a line.
func TestCodeExamplesAreCopiesOfTestedCode(t *testing.T) {
	shown := 0
	for _, document := range documents(t) {
		for _, b := range markdown.Blocks(read(t, document)) {
			source := from.FindStringSubmatch(b.Before)
			if source == nil {
				if filepath.Base(document) == "fencing.md" && b.Language != "" {
					t.Errorf("%s: no line \"From [file](path):\" before this %s block:\n%s", document, b.Language, b.Code)
				}
				continue
			}
			shown++
			code := read(t, filepath.Join(filepath.Dir(document), source[1]))
			if !strings.Contains(unindented(code), unindented(b.Code)) {
				t.Errorf("%s: %s does not contain this code; update the copy:\n%s", document, source[1], b.Code)
			}
		}
	}
	if shown < 6 {
		t.Errorf("found %d code blocks with a source file, want at least 6", shown)
	}
}

// unindented removes the white space at both ends of each line.
func unindented(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return strings.TrimSpace(strings.Join(lines, "\n"))
}
