package docs_test

import (
	"strings"
	"testing"
)

func TestTheGuideStaysShort(t *testing.T) {
	readme := read(t, root+"/README.md")
	if lines := strings.Count(readme, "\n"); lines > 160 {
		t.Errorf("README.md has %d lines, want at most 160", lines)
	}
	_, list, _ := strings.Cut(readme, "\n## The guide\n")
	list, _, _ = strings.Cut(list, "\n## ")
	words := 0
	for _, page := range append(link.FindAllStringSubmatch(list, -1), []string{"", "README.md"}) {
		words += len(strings.Fields(strings.NewReplacer("|", "", "---", "").Replace(read(t, root+"/"+page[1]))))
	}
	if words > 12500 {
		t.Errorf("the guide has %d words, want at most 12 500: move a whole section to docs/how-to or docs/reference", words)
	}
}

// Released programs and charts print these.
func TestPrintedPagesAndAnchorsStay(t *testing.T) {
	for page, printed := range map[string]string{
		"fencing.md": "", "lifecycle.md": "", "recipes.md": "", "sidecar.md": "",
		"install.md": "uninstall", "platforms.md": "readiness-gated-workloads", "upgrade.md": "long-names",
		"redis.md": "change-the-nodes change-the-quarantine rename-the-nodes turn-persistence-on",
	} {
		have := anchors(read(t, root+"/docs/"+page))
		for anchor := range strings.FieldsSeq(printed) {
			if !have[anchor] {
				t.Errorf("docs/%s has no heading #%s", page, anchor)
			}
		}
	}
}
