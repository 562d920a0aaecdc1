package upgrade_test

import (
	"context"
	"encoding/json"
	"fmt"
	"go/types"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// fieldsOfText returns the path and the type of each value in a JSON document.
func fieldsOfText(text []byte) []string {
	var document any
	Expect(json.Unmarshal(text, &document)).To(Succeed(), "%s", text)
	return fieldsOfValue(document)
}

func fieldsOfValue(value any) (fields []string) {
	switch value := value.(type) {
	case map[string]any:
		for name, member := range value {
			fields = append(fields, prefixed("."+name, fieldsOfValue(member))...)
		}
	case []any:
		for _, item := range value {
			fields = append(fields, prefixed("[]", fieldsOfValue(item))...)
		}
	default:
		fields = []string{fmt.Sprintf(" %T", value)}
	}
	return fields
}

// fieldsOfType returns the path and the type of each value that a Go type can encode.
func fieldsOfType(t types.Type, outer ...types.Type) []string {
	if slices.Contains(outer, t) {
		return nil
	}
	outer = append(outer, t)
	switch t := t.Underlying().(type) {
	case *types.Pointer:
		return fieldsOfType(t.Elem(), outer...)
	case *types.Slice:
		return prefixed("[]", fieldsOfType(t.Elem(), outer...))
	case *types.Map:
		return prefixed(".*", fieldsOfType(t.Elem(), outer...))
	case *types.Struct:
		return fieldsOfStruct(t, outer...)
	case *types.Basic:
		if t.Info()&types.IsNumeric != 0 {
			return []string{" number"}
		}
		return []string{" " + t.Name()}
	}
	return nil
}

func fieldsOfStruct(s *types.Struct, outer ...types.Type) (fields []string) {
	for i := range s.NumFields() {
		name, _, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ",")
		switch field := s.Field(i); {
		case name != "" && name != "-":
			fields = append(fields, prefixed("."+name, append(fieldsOfType(field.Type(), outer...), ""))...)
		case name == "" && field.Embedded():
			fields = append(fields, fieldsOfType(field.Type(), outer...)...)
		}
	}
	return fields
}

// documents returns the fields of each struct with JSON tags: the output of the tool, the
// controller's file, the annotation podlease.io/status. It omits objects of Kubernetes.
func (v *version) documents(ctx context.Context) map[string][]string {
	documents := map[string][]string{}
	for _, p := range v.code(ctx) {
		for _, name := range p.Types.Scope().Names() {
			object, isType := p.Types.Scope().Lookup(name).(*types.TypeName)
			if !isType {
				continue
			}
			fields := slices.DeleteFunc(fieldsOfType(object.Type()), func(field string) bool {
				return !strings.HasPrefix(field, ".") || strings.HasPrefix(field, ".*")
			})
			if len(fields) > 0 && !slices.Contains(fields, ".metadata") {
				documents[strings.TrimPrefix(p.PkgPath, module+"/")+"."+name] = fields
			}
		}
	}
	Expect(documents).NotTo(BeEmpty())
	return documents
}

// toolOutput returns the fields that podlease prints for a held lock.
func (v *version) toolOutput(ctx context.Context) (fields []string) {
	nodes := redistest.Cluster(GinkgoTB(), 1)
	v.activeSidecar(ctx, nodes)
	for _, command := range []string{"status", "doctor"} {
		_, stdout, stderr, err := v.program(ctx, "podlease").Run(ctx, nil, command, "-o=json", "--redis="+nodes[0].URL())
		Expect(stdout, err).NotTo(BeEmpty(), stderr)
		fields = append(fields, prefixed("podlease "+command+": ", fieldsOfText([]byte(stdout)))...)
	}
	return fields
}

// jsonBreaks compares each released struct with the most similar one of today, because internal
// types may move and change their names.
func jsonBreaks(ctx context.Context, old, now *version) []string {
	breaks, today := lost(old.toolOutput(ctx), now.toolOutput(ctx)), now.documents(ctx)
	for name, released := range old.documents(ctx) {
		nearest := slices.MinFunc(slices.Sorted(maps.Keys(today)), func(a, b string) int {
			return len(without(released, today[a])) - len(without(released, today[b]))
		})
		breaks = append(breaks, prefixed(name+": ", without(released, today[nearest]))...)
	}
	return breaks
}
