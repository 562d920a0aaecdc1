package docs_test

import (
	"path/filepath"
	"strings"
	"testing"
)

// countWords counts the words of a page, without the borders of its tables.
func countWords(t *testing.T, path string) int {
	t.Helper()
	return len(strings.Fields(strings.NewReplacer("|", "", "---", "").Replace(read(t, path))))
}

const howToShorten = "drop what readers do not need, but keep each sentence whole"

// Without this limit, the guide could stay short by moving its text to other pages.
func TestTheManualStaysShort(t *testing.T) {
	const limit = 60400
	words := countWords(t, root+"/README.md")
	for _, page := range documents(t) {
		if strings.HasPrefix(filepath.ToSlash(page), root+"/docs/") {
			words += countWords(t, page)
		}
	}
	if words > limit {
		t.Errorf("README.md and docs/ have %d words, want at most %d: %s", words, limit, howToShorten)
	}
}

func TestTheGuideStaysShort(t *testing.T) {
	readme := read(t, root+"/README.md")
	if lines := strings.Count(readme, "\n"); lines > 160 {
		t.Errorf("README.md has %d lines, want at most 160", lines)
	}
	_, list, _ := strings.Cut(readme, "\n## The guide\n")
	list, _, _ = strings.Cut(list, "\n## ")
	words := 0
	for _, page := range append(link.FindAllStringSubmatch(list, -1), []string{"", "README.md"}) {
		words += countWords(t, root+"/"+page[1])
	}
	if words > 12500 {
		t.Errorf("the guide has %d words, want at most 12 500: %s", words, howToShorten)
	}
}

// Released programs and charts print these.
func TestPrintedPagesAndAnchorsStay(t *testing.T) {
	for page, printed := range map[string]string{
		"fencing.md": "", "lifecycle.md": "", "recipes.md": "", "sidecar.md": "",
		"install.md": "uninstall", "platforms.md": "readiness-gated-workloads", "upgrade.md": "long-names",
		"redis.md": "change-the-nodes change-the-quarantine rename-the-nodes turn-persistence-on turn-tls-on turn-tls-off",
	} {
		have := anchors(read(t, root+"/docs/"+page))
		for anchor := range strings.FieldsSeq(printed) {
			if !have[anchor] {
				t.Errorf("docs/%s has no heading #%s", page, anchor)
			}
		}
	}
}
