package docs_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A contributor looks up in test/README.md what a folder checks, and when it runs.
func TestTheReadmeOfTheTestsNamesEachFolder(t *testing.T) {
	readme := read(t, root+"/test/README.md")
	for _, group := range []string{"", "redis", "apiserver", "cluster"} {
		entries, err := os.ReadDir(filepath.Join(root, "test", group))
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range entries {
			folder := filepath.Join("test", group, entry.Name())
			if entry.IsDir() && !strings.Contains(readme, "\n| `"+folder+"` |") {
				t.Errorf("test/README.md has no row for %s: add one to the table of folders", folder)
			}
		}
	}
}
