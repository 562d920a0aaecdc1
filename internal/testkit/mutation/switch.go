package mutation

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// Variable is the environment variable that selects a mutant of OverlayAll.
const Variable = "PODLEASE_MUTANT"

// OverlayAll is like Overlay, but one build has all mutants. The program follows only the edit whose
// key is in Variable. Each edit must change the body of one function.
func OverlayAll(dir string, mutants map[string]Edit) (string, error) {
	var edits []Edit
	selectors := map[string]string{}
	for i, name := range slices.Sorted(maps.Keys(mutants)) {
		e, pkg, err := selectable(name, mutants[name])
		if err != nil {
			return "", fmt.Errorf("mutant %q: %w", name, err)
		}
		path, err := filepath.Abs(filepath.Join(filepath.Dir(e.File), "selectedmutant.go"))
		if err != nil {
			return "", err
		}
		edits, selectors[path] = append(edits, e), filepath.Join(dir, fmt.Sprintf("%d-selectedmutant.go", i))
		text := fmt.Sprintf("package %s\n\nimport \"os\"\n\nvar selectedMutant = os.Getenv(%q)\n", pkg, Variable)
		if err := os.WriteFile(selectors[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	return Overlay(dir, selectors, edits...)
}

// selectable returns an edit that puts the changed body of a function before the original one, and
// the name of the package.
func selectable(name string, e Edit) (_ Edit, pkg string, _ error) {
	text, err := os.ReadFile(e.File)
	if err != nil {
		return Edit{}, "", err
	}
	changed, err := e.apply(string(text))
	if err != nil {
		return Edit{}, "", err
	}

	files := token.NewFileSet()
	file, err := parser.ParseFile(files, e.File, changed, parser.SkipObjectResolution)
	if err != nil {
		return Edit{}, "", err
	}

	offset, at := files.File(file.Pos()).Offset, bytes.Index(text, []byte(e.Old))
	for _, d := range file.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || at < offset(f.Pos()) || at+len(e.New) > offset(f.End()) {
			continue
		}
		head, body := changed[offset(f.Pos()):offset(f.Body.Lbrace)+1], changed[offset(f.Body.Lbrace):offset(f.End())]
		if f.Type.Results == nil {
			body = "{\n" + body + "\nreturn\n}"
		}
		return Edit{e.File, head, fmt.Sprintf("%s\nif selectedMutant == %q %s\n", head, name, body)}, file.Name.Name, nil
	}
	return Edit{}, "", fmt.Errorf("%s: this text is not within one function: choose another one\n%s", e.File, e.Old)
}
