package upgrade_test

import (
	"context"
	"go/ast"
	"go/constant"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"

	. "github.com/onsi/gomega"
)

const module = "github.com/podlease/podlease"

// code returns the public packages, the programs, and the packages of the module that they import.
func (v *version) code(ctx context.Context) []*packages.Package {
	if v.packages == nil {
		config := &packages.Config{Context: ctx, Dir: string(v.tree(ctx)), Mode: packages.LoadSyntax}
		loaded := must(packages.Load(config, v.dependencies(ctx, "./cmd/...", "./pkg/...")...))
		Expect(packages.PrintErrors(loaded)).To(BeZero())
		v.packages = loaded
	}
	return v.packages
}

// codeOf returns the packages of the module that a program links.
func (v *version) codeOf(ctx context.Context, program string) []*packages.Package {
	linked := v.dependencies(ctx, "./cmd/"+program)
	return slices.DeleteFunc(slices.Clone(v.code(ctx)), func(p *packages.Package) bool {
		return !slices.Contains(linked, p.PkgPath)
	})
}

func (v *version) dependencies(ctx context.Context, patterns ...string) []string {
	all := must(v.tree(ctx).Run(ctx, "go", append([]string{"list", "-deps"}, patterns...)...))
	return slices.DeleteFunc(strings.Fields(all), func(path string) bool { return !strings.HasPrefix(path, module) })
}

// constants returns the constant strings in the code that match a pattern.
func constants(code []*packages.Package, pattern string) (found []string) {
	match := regexp.MustCompile(pattern)
	for _, p := range code {
		for expression := range p.TypesInfo.Types {
			if text := constantText(p, expression); match.MatchString(text) {
				found = append(found, text)
			}
		}
	}
	return without(found, nil)
}

// constantText returns the value of a constant string, or "" for any other node.
func constantText(p *packages.Package, node ast.Node) string {
	expression, _ := node.(ast.Expr)
	if value := p.TypesInfo.Types[expression].Value; value != nil && value.Kind() == constant.String {
		return constant.StringVal(value)
	}
	return ""
}

// importable returns the packages that other modules can import, by their folder.
func (v *version) importable(ctx context.Context) map[string]*types.Package {
	public := map[string]*types.Package{}
	for _, p := range v.code(ctx) {
		if p.Name != "main" && !strings.Contains(p.PkgPath, "/internal/") {
			public[strings.TrimPrefix(p.PkgPath, module+"/")] = p.Types
		}
	}
	Expect(public).NotTo(BeEmpty())
	return public
}

func goAPIBreaks(ctx context.Context, old, now *version) (breaks []string) {
	today := now.importable(ctx)
	for folder, released := range old.importable(ctx) {
		if today[folder] == nil {
			breaks = append(breaks, folder+": removed")
			continue
		}
		for _, change := range apidiff.Changes(released, today[folder]).Changes {
			if !change.Compatible {
				breaks = append(breaks, folder+": "+strings.ReplaceAll(change.Message, module+"/", ""))
			}
		}
	}
	return breaks
}
