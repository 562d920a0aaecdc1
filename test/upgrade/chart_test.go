package upgrade_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const chart = "charts/podlease"

// schema is the part of JSON Schema that names values.
type schema struct {
	Ref        string            `json:"$ref"`
	Defs       map[string]schema `json:"$defs"`
	Properties map[string]schema `json:"properties"`
	Enum       []any             `json:"enum"`
	Pattern    string            `json:"pattern"`
}

// chartValue is a value of the chart that has no values below it.
type chartValue struct {
	schema
	path  string
	given any // in values.yaml
}

func (v *version) chartValues(ctx context.Context) []chartValue {
	var root chartValue
	Expect(json.Unmarshal(v.read(ctx, chart+"/values.schema.json"), &root.schema)).To(Succeed())
	Expect(yaml.Unmarshal(v.read(ctx, chart+"/values.yaml"), &root.given)).To(Succeed())
	return root.leaves(root.Defs)
}

func (c chartValue) leaves(definitions map[string]schema) (found []chartValue) {
	if c.Ref != "" {
		c.schema = definitions[strings.TrimPrefix(c.Ref, "#/$defs/")]
	}
	given, _ := c.given.(map[string]any)
	names := without(slices.AppendSeq(slices.Collect(maps.Keys(given)), maps.Keys(c.Properties)), nil)
	if len(names) == 0 {
		return []chartValue{c}
	}
	for _, name := range names {
		member := chartValue{c.Properties[name], strings.TrimPrefix(c.path+"."+name, "."), given[name]}
		found = append(found, member.leaves(definitions)...)
	}
	return found
}

func (c chartValue) includes(other chartValue) bool {
	return strings.HasPrefix(other.path+".", c.path+".")
}

// marker is part of each text that the test sets, so that it can find the text in the manifests.
const marker = "4321"

// others returns values that a user might set instead of the default.
func (c chartValue) others() []any {
	if c.Enum != nil {
		return slices.DeleteFunc(slices.Clone(c.Enum), func(value any) bool { return value == c.given })
	}
	switch given := c.given.(type) {
	case nil:
		return []any{true}
	case bool:
		return []any{!given}
	case float64:
		return []any{given + 1}
	case []any:
		return []any{[]string{"x" + marker}}
	case map[string]any:
		return []any{map[string]string{"x": "x" + marker}}
	}
	return c.otherTexts(fmt.Sprint(c.given))
}

var leadingNumber = regexp.MustCompile(`^[0-9]+`)

// otherTexts keeps the unit of a quantity or a duration, and otherwise follows the schema.
func (c chartValue) otherTexts(given string) []any {
	if leadingNumber.MatchString(given) {
		return []any{leadingNumber.ReplaceAllString(given, marker)}
	}
	digest := "sha256:" + strings.Repeat(marker, 16)
	for _, text := range []string{"x" + marker, marker + "ms", digest, "-7", given + marker} {
		if regexp.MustCompile(c.Pattern).MatchString(text) {
			return []any{text}
		}
	}
	return nil
}

// installation is a chart with all its optional parts.
type installation struct {
	version   *version
	flags     []string
	manifests string
}

func (v *version) install(ctx context.Context, values []chartValue) installation {
	i := installation{version: v}
	for _, value := range values {
		if strings.HasSuffix(value.path, ".enabled") && value.given == false {
			i.flags = append(i.flags, "--set-json="+value.path+"=true")
		}
	}
	i.manifests = must(i.render(ctx))
	Expect(must(i.render(ctx))).To(Equal(i.manifests), "random output would hide that a value has no effect")
	return i
}

func (i installation) render(ctx context.Context, flags ...string) (string, error) {
	command := []string{"template", "podlease", chart, "--namespace=podlease-system", "--kube-version=1.34.0"}
	return i.version.tree(ctx).Run(ctx, "helm", slices.Concat(command, i.flags, flags)...)
}

// effect is what a value does to the manifests. Each effect includes those before it.
type effect int

const (
	refused effect = iota
	accepted
	changes
	appears
)

func (e effect) String() string {
	return [...]string{"is refused", "has no effect", "changes the manifests", "appears in the manifests"}[e]
}

func (i installation) effectOf(ctx context.Context, setting string) effect {
	switch manifests, err := i.render(ctx, "--set-json="+setting); {
	case err != nil:
		return refused
	case manifests == i.manifests:
		return accepted
	case !strings.Contains(checksum.ReplaceAllString(manifests, ""), marker):
		return changes
	}
	return appears
}

// checksum matches annotations whose digits may contain the marker by chance.
var checksum = regexp.MustCompile(`checksum.*`)

// chartBreaks sets each released value, and checks that it does as much as in the release.
func chartBreaks(ctx context.Context, old, now *version) (breaks []string) {
	values := old.chartValues(ctx)
	released, today := old.install(ctx, values), now.install(ctx, values)
	if _, err := today.render(ctx, "--values="+old.tree(ctx).Path(chart+"/values.yaml")); err != nil {
		breaks = append(breaks, "values.yaml: "+err.Error())
	}
	effective, declared := 0, now.chartValues(ctx)
	for _, value := range values {
		if slices.Contains(released.flags, "--set-json="+value.path+"=true") {
			value.given = true
		}
		for _, other := range value.others() {
			setting := value.path + "=" + string(must(json.Marshal(other)))
			got := today.effectOf(ctx, setting)
			if got == appears || got == changes && !strings.Contains(setting, marker) {
				effective++
				continue // the release cannot do more
			}
			if want := released.effectOf(ctx, setting); got < want {
				breaks = append(breaks, fmt.Sprintf("%s %v, but in the release it %v", setting, got, want))
			}
			// Some values work only together with others, so that the release refuses them too.
			if got == refused && !slices.ContainsFunc(declared, value.includes) {
				breaks = append(breaks, value.path+" is not in the schema")
			}
			GinkgoWriter.Println(setting, got)
		}
	}
	Expect(effective).To(BeNumerically(">", len(values)/2), "too few of the test's values have an effect")
	return breaks
}
