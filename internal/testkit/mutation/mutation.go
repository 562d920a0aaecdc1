// Package mutation builds the tests of a package once, with all its mutants. A function that a mutant
// changes gets a second body, and an environment variable selects the mutant of a run.
package mutation

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// variable has the name of the selected mutant.
const variable = "PODLEASE_MUTANT"

// Edit replaces a text in the body of a function. The text must occur exactly once in its file.
type Edit struct{ File, Old, New string }

// Mutants has the edits of each mutant, by its name.
type Mutants map[string][]Edit

// Program is the tests of a package with all mutants.
type Program struct{ path, dir string }

// Build compiles the tests of the package in dir.
func (all Mutants) Build(t *testing.T, dir string) Program {
	t.Helper()
	p := Program{filepath.Join(t.TempDir(), "mutants"), dir}
	overlay := all.Overlay(t)
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", p.path, dir)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the mutants: %v\n%s", err, out)
	}
	return p
}

// Run runs the tests with the edits of one mutant.
func (p Program) Run(ctx context.Context, mutant string, args ...string) (output []byte, err error) {
	run := exec.CommandContext(ctx, p.path, args...)
	run.Dir = p.dir
	run.Env = append(run.Environ(), variable+"="+mutant)
	return run.CombinedOutput()
}

// Overlay returns the file for the flag -overlay of the go command. The test fails if an edit does not
// fit the source.
func (all Mutants) Overlay(t *testing.T) string {
	t.Helper()
	texts, err := all.changedFiles()
	if err != nil {
		t.Fatal(err)
	}

	write := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replace := map[string]string{}
	for path, text := range texts {
		replace[path] = write(text)
	}
	overlay, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		t.Fatal(err)
	}
	return write(string(overlay))
}

// changedFiles returns the new text of each file, by its path.
func (all Mutants) changedFiles() (map[string]string, error) {
	texts := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		changed := map[function]string{}
		for _, e := range all[name] {
			f, err := e.function()
			if err != nil {
				return nil, fmt.Errorf("mutant %q: %w", name, err)
			}
			changed[f] = strings.Replace(cmp.Or(changed[f], f.text), e.Old, e.New, 1)
		}

		for f, text := range changed {
			body := "{" + strings.TrimPrefix(text, f.head)
			if !f.hasResults {
				body = "{\n" + body + "\nreturn\n}"
			}
			selectable := fmt.Sprintf("%s\nif selectedMutant == %q %s\n", f.head, name, body)
			texts[f.file] = strings.Replace(cmp.Or(texts[f.file], f.source), f.head, selectable, 1)
			texts[filepath.Join(filepath.Dir(f.file), "selectedmutant.go")] = fmt.Sprintf(
				"package %s\n\nimport \"os\"\n\nvar selectedMutant = os.Getenv(%q)\n", f.pkg, variable)
		}
	}
	return texts, nil
}

// function is a function of the unchanged source. Its text begins with head, up to the opening brace.
type function struct {
	file, source, pkg string
	head, text        string
	hasResults        bool
}

// function finds the function that the edit changes.
func (e Edit) function() (function, error) {
	content, err := os.ReadFile(e.File)
	if err != nil {
		return function{}, err
	}
	source := string(content)
	if n := strings.Count(source, e.Old); n != 1 {
		return function{}, fmt.Errorf("%s contains this text %d times, want once: update the table of mutants\n%s",
			e.File, n, e.Old)
	}

	files := token.NewFileSet()
	file, err := parser.ParseFile(files, e.File, source, parser.SkipObjectResolution)
	if err != nil {
		return function{}, err
	}
	offset := files.File(file.Pos()).Offset
	for _, d := range file.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok {
			continue
		}
		if text := source[offset(f.Pos()):offset(f.End())]; strings.Contains(text, e.Old) {
			return function{
				file: e.File, source: source, pkg: file.Name.Name,
				head: source[offset(f.Pos()) : offset(f.Body.Lbrace)+1], text: text, hasResults: f.Type.Results != nil,
			}, nil
		}
	}
	return function{}, fmt.Errorf("%s: this text is not within one function: choose another one\n%s", e.File, e.Old)
}
