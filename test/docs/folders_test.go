package docs_test

import (
	"os"
	"regexp"
	"testing"
)

// A contributor looks up in test/README.md what a folder checks, and when it runs.
func TestTheReadmeOfTheTestsNamesEachFolder(t *testing.T) {
	readme := read(t, root+"/test/README.md")
	entries, err := os.ReadDir(root + "/test")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		row := regexp.MustCompile("(?m)^\\| `test/" + regexp.QuoteMeta(entry.Name()) + "` \\|")
		if entry.IsDir() && !row.MatchString(readme) {
			t.Errorf("test/README.md has no row for test/%s: add one to the table of folders", entry.Name())
		}
	}
}
