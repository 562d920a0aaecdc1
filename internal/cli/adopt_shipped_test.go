package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	registryv1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/podlease/podlease/internal/cli/adopt"
)

// shipped is a manifest that users copy, and the page that describes it.
type shipped struct{ name, manifest, page string }

func shippedManifests(t *testing.T) (all []shipped) {
	t.Helper()
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	snippets, _ := filepath.Glob("../../docs/snippets/*.yaml")
	pages, _ := filepath.Glob("../../docs/*.md")
	for _, file := range snippets {
		var naming []string
		for _, page := range pages {
			if text := read(page); strings.Contains(text, "snippets/"+filepath.Base(file)) {
				naming = append(naming, text)
			}
		}
		all = append(all, shipped{file, read(file), strings.Join(naming, "\n")})
	}
	examples, _ := filepath.Glob("../../examples/*/manifest.yaml")
	for _, file := range examples {
		all = append(all, shipped{file, read(file), read(filepath.Join(filepath.Dir(file), "README.md"))})
	}
	for i, section := range strings.Split(read("../../docs/recipes.md"), "\n## ") {
		if block := yamlBlock.FindStringSubmatch(section); len(block) > 1 && strings.HasPrefix(block[1], "apiVersion") {
			all = append(all, shipped{fmt.Sprintf("recipe %d", i), block[1], section})
		}
	}
	return all
}

// withoutOtherWorkloads drops the clients and brokers of an example, so that adopt needs no name.
func withoutOtherWorkloads(manifest string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(manifest, "\n---\n"), func(object string) bool {
		return strings.Contains(object, "containers:") && !recipeAnnotation.MatchString(object)
	}), "\n---\n")
}

func TestShippedManifestsGetOnlyWarningsThatTheirPagesExplain(t *testing.T) {
	// A warning may stay if it and the page are about the same one of these.
	subjects := []string{"`kubectl rollout status`"}
	host := startRegistry(t)
	logIn(t, host, "secret")
	image := push(t, host+"/app", map[string]registryv1.Config{"": {Entrypoint: []string{"/sample-app"}}})
	all := shippedManifests(t)
	if len(all) < 12 {
		t.Fatalf("found %d manifests, want at least 12", len(all))
	}
	for _, s := range all {
		manifest := recipeImage.ReplaceAllString(withoutOtherWorkloads(s.manifest), "image: "+image)
		code, stdout, stderr := podlease(t, nil, "adopt", "--check", "-o=json", "-f", writeFile(t, "app.yaml", manifest))
		var plan adopt.Plan
		if err := json.Unmarshal([]byte(stdout), &plan); err != nil || code != 0 {
			t.Errorf("%s: exit code %d: %s%s", s.name, code, stdout, stderr)
		}
		for _, warning := range plan.Warnings {
			explained := slices.ContainsFunc(subjects, func(subject string) bool {
				return strings.Contains(warning, subject) && strings.Contains(s.page, subject)
			})
			if !explained {
				t.Errorf("%s: %s", s.name, warning)
			}
		}
	}
}
