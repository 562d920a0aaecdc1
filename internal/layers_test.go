package internal_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/podlease/podlease/"

// replaced has the packages that only tests may import, and what all other code uses instead.
var replaced = map[string]string{
	"github.com/pkg/errors": "errors and fmt.Errorf with %w",
	"io/ioutil":             "io and os",
	"log":                   "logr",
	"math/rand":             "math/rand/v2, or crypto/rand where a value must not be guessed",
	"sort":                  "slices",
}

func TestEachPackageImportsOnlyWhatItsRowAllows(t *testing.T) {
	rows, _ := readLayers(t)
	used := map[string]bool{}
	for file, imports := range importsOfFiles(t) {
		name := strings.TrimPrefix(path.Dir(file), "internal/")
		allowed, hasRow := rows[name]
		used[name] = true
		if !hasRow && isProduct(file) {
			t.Errorf("%s has no row: add one to internal/layers.txt", path.Dir(file))
		}
		for _, imported := range imports {
			if instead, found := replaced[imported]; found {
				t.Errorf("%s imports %s: use %s", file, imported, instead)
			}
			if hasRow && !isStandard(imported) && !matches(allowed, imported) {
				t.Errorf("%s imports %s, which the row of %s in internal/layers.txt does not allow", file, imported, name)
			}
		}
	}
	for name := range rows {
		if !used[name] {
			t.Errorf("internal/layers.txt has a row for %s, which is no package: correct or remove it", name)
		}
	}
}

func TestNoProgramLinksWhatItMustNot(t *testing.T) {
	importsOfFiles(t) // Go's test cache does not see the files that go list reads
	_, never := readLayers(t)
	for program, forbidden := range never {
		list := exec.CommandContext(t.Context(), "go", "list", "-deps", module+program)
		list.Env = append(os.Environ(), "GOOS=linux")
		list.Stderr = t.Output()
		linked, err := list.Output()
		if err != nil {
			t.Fatalf("list the packages of %s: %v", program, err)
		}
		for name := range strings.FieldsSeq(string(linked)) {
			if matches(forbidden, name) {
				t.Errorf("%s links %s, which internal/layers.txt forbids", program, name)
			}
		}
	}
}

func isProduct(file string) bool {
	top, _, _ := strings.Cut(file, "/")
	return slices.Contains([]string{"cmd", "internal", "pkg"}, top) && !strings.HasPrefix(file, "internal/testkit/")
}

func isStandard(imported string) bool {
	host, _, _ := strings.Cut(imported, "/")
	return !strings.Contains(host, ".")
}

func matches(patterns []string, imported string) bool {
	name := strings.TrimPrefix(strings.TrimPrefix(imported, module), "internal/")
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		parent, withChildren := strings.CutSuffix(pattern, "/...")
		return name == parent || withChildren && strings.HasPrefix(name, parent+"/")
	})
}

// readLayers returns the patterns that each package may import, and those that a program never links.
func readLayers(t *testing.T) (rows, never map[string][]string) {
	text, err := os.ReadFile("layers.txt")
	if err != nil {
		t.Fatal(err)
	}
	rows, never = map[string][]string{}, map[string][]string{}
	for _, row := range regexp.MustCompile(`(?m)^[^#\s].*(\n +.*)*`).FindAllString(string(text), -1) {
		packages, imports, _ := strings.Cut(row, ":")
		if program, found := strings.CutSuffix(packages, " never links"); found {
			never[program] = strings.Fields(imports)
			continue
		}
		for name := range strings.FieldsSeq(packages) {
			if _, found := rows[name]; found {
				t.Errorf("internal/layers.txt has two rows for %s: keep one", name)
			}
			rows[name] = strings.Fields(imports)
		}
	}
	return rows, never
}

// importsOfFiles reads the Go files of all modules and all operating systems, except the tests.
func importsOfFiles(t *testing.T) map[string][]string {
	imports := map[string][]string{}
	err := fs.WalkDir(os.DirFS(".."), ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || file == ".":
			return err
		case entry.IsDir() && (file == "build" || entry.Name() == "testdata" || entry.Name()[0] == '.'):
			return fs.SkipDir
		case !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go"):
			return nil
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), "../"+file, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		imports[file] = nil
		for _, spec := range parsed.Imports {
			imports[file] = append(imports[file], strings.Trim(spec.Path.Value, `"`))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return imports
}
