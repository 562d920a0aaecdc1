package internal_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestEachExportedNameIsListed(t *testing.T) {
	text, err := os.ReadFile("exported.txt")
	if err != nil {
		t.Fatal(err)
	}
	listed, exported := regexp.MustCompile(`(?m)^[^#\s].*`).FindAllString(string(text), -1), publicNames(t)
	for _, name := range exported {
		if !slices.Contains(listed, name) {
			t.Errorf("%s is new: if users need it, add it to internal/exported.txt", name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(exported, name) {
			t.Errorf("%s is gone: restore it, or remove it from internal/exported.txt if no release has it", name)
		}
	}
}

// publicNames returns the names that users can write. An alias publishes the fields and methods of
// an internal type.
func publicNames(t *testing.T) (public []string) {
	var internal []string
	aliases := map[string]string{}
	for file := range importsOfFiles(t) {
		parsed, err := parser.ParseFile(token.NewFileSet(), "../"+file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for name, target := range exportedBy(parsed) {
			name = parsed.Name.Name + "." + name
			if !strings.HasPrefix(file, "pkg/") || strings.Contains(file, "/internal/") {
				internal = append(internal, name)
				continue
			}
			public, aliases[name] = append(public, name), target
		}
	}
	for alias, target := range aliases {
		for _, name := range internal {
			if member, found := strings.CutPrefix(name, target+"."); found {
				public = append(public, alias+"."+member)
			}
		}
	}
	slices.Sort(public)
	return slices.Compact(public)
}

// exportedBy returns the exported names of a file. The value of an alias is its target.
func exportedBy(file *ast.File) map[string]string {
	ast.FileExports(file)
	names, owner := map[string]string{}, ""
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncDecl:
			if n.Recv == nil {
				names[n.Name.Name] = ""
			} else if receiver := typeName(n.Recv.List[0].Type); ast.IsExported(receiver) {
				names[receiver+"."+n.Name.Name] = ""
			}
			return false
		case *ast.ValueSpec:
			for _, name := range n.Names {
				names[name.Name] = ""
			}
			return false
		case *ast.TypeSpec:
			owner, names[n.Name.Name] = n.Name.Name, ""
			if n.Assign.IsValid() {
				names[owner] = types.ExprString(n.Type)
			}
		case *ast.Field:
			if n.Names == nil {
				names[owner+"."+typeName(n.Type)] = ""
			}
			for _, name := range n.Names {
				names[owner+"."+name.Name] = ""
			}
		case *ast.FuncType:
			return false
		}
		return true
	})
	return names
}

// typeName returns the name of a type without its package or a star.
func typeName(e ast.Expr) string { return strings.TrimLeft(path.Ext("."+types.ExprString(e)), ".*") }
