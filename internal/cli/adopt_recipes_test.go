package cli

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"
	"text/template"

	registryv1 "github.com/google/go-containerregistry/pkg/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/cli/adopt"
)

var (
	yamlBlock        = regexp.MustCompile("(?s)```yaml\n(.*?)```")
	recipeAnnotation = regexp.MustCompile(`(?m)^ +podlease\.io/.*\n`)
	recipeImage      = regexp.MustCompile(`image: \S+`)
)

// operatorChart returns the chart of the recipe as helm template prints it with the default values.
func operatorChart(t *testing.T) string {
	t.Helper()
	helm := template.FuncMap{"toJson": func(map[string]string) string { return "{}" }}
	chart, err := template.New("operator.yaml").Funcs(helm).
		ParseFiles("../../test/cluster/e2e/testdata/operator/templates/operator.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := chart.Execute(&text, map[string]map[string]any{"Values": {
		"replicaCount": 1, "image": "any", "leaderElection": map[string]bool{"enabled": true},
		"podAnnotations": map[string]string{},
	}}); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestAdoptProposesTheAnnotationsOfEachRecipe(t *testing.T) {
	page, err := os.ReadFile("../../docs/recipes.md")
	if err != nil {
		t.Fatal(err)
	}
	recipes := yamlBlock.FindAllStringSubmatch(string(page), -1)
	if len(recipes) < 6 {
		t.Fatalf("found %d recipes, want at least 6", len(recipes))
	}
	host := startRegistry(t)
	logIn(t, host, "secret")
	image := push(t, host+"/sample-app", map[string]registryv1.Config{"": {Entrypoint: []string{"/sample-app"}}})
	for _, recipe := range recipes {
		var want map[string]string
		lines := recipeAnnotation.FindAllString(recipe[1], -1)
		if err := yaml.Unmarshal([]byte(strings.Join(lines, "")), &want); err != nil {
			t.Fatal(err)
		}
		plain := recipeAnnotation.ReplaceAllString(recipe[1], "")
		if strings.Contains(plain, "podAnnotations:") {
			plain = operatorChart(t)
		}
		file := writeFile(t, "plain.yaml", recipeImage.ReplaceAllString(plain, "image: "+image))
		args := []string{"adopt", "-f", file, "-o=json"}
		if want["podlease.io/readiness"] != "" { // only the user knows that DNS must name one Pod
			args = append(args, "--mode=worker")
		}
		code, stdout, stderr := podlease(t, nil, args...)
		var plan adopt.Plan
		if err := json.Unmarshal([]byte(stdout), &plan); err != nil || code != 0 || !maps.Equal(plan.Annotations, want) {
			t.Errorf("exit code %d, %s%s: want %q for\n%s", code, stdout, stderr, want, plain)
		}
	}
}
