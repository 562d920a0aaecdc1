package manifest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cli/manifest"
)

const (
	jsonDeployment = `{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}}`
	jsonService    = `{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "b"}}`
	yamlDeployment = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: a}\n"
	yamlService    = "apiVersion: v1\nkind: Service\nmetadata: {name: b}\n"
)

func read(text string) (string, error) {
	objects, err := manifest.Read(strings.NewReader(text))
	var found []string
	for _, o := range objects {
		found = append(found, fmt.Sprintf("%T %s", o, o.GetName()))
	}
	return strings.Join(found, ", "), err
}

func inLists(n int, item string) string {
	return strings.Repeat(`{"kind": "List", "items": [`, n) + item + strings.Repeat("]}", n)
}

func TestReadFindsBothObjectsInEachFormOfKubectl(t *testing.T) {
	for name, text := range map[string]string{
		"JSON on two lines":     jsonDeployment + "\n" + jsonService,
		"JSON on one line":      jsonDeployment + jsonService,
		"JSON as Helm prints":   "---\n# Source: a.json\n" + jsonDeployment + "\n" + jsonService + "\n# end\n---\n",
		"JSON and then YAML":    jsonDeployment + "\n" + yamlService,
		"escapes of JSON":       strings.Replace(jsonDeployment, `"a"`, `"a", "uid": "\/\ud83d\ude80"`, 1) + jsonService,
		"lists in lists":        inLists(10, jsonDeployment+","+jsonService),
		"a list of the API":     jsonDeployment + `{"kind":"ServiceList","items":[{"metadata":{"name":"b"}}]}`,
		"a number with a point": jsonDeployment + `{"kind":"Service","metadata":{"name":"b","generation":1.0}}`,
		"an alias":              yamlDeployment + "---\nname: &n b\nkind: Service\nmetadata: {name: *n}",
		"a label that repeats":  yamlDeployment + "---\nkind: Service\nmetadata: {name: b, labels: {x: a, x: b}}",
		"the end of a document": yamlDeployment + "...\n---\n" + yamlService + "...\n",
		"other kinds":           yamlDeployment + "---\n{kind: Mail, spec: {template: hello}}\n---\n" + yamlService,
	} {
		if got, err := read(text); got != "*v1.Deployment a, *v1.Service b" || err != nil {
			t.Errorf("%s: got %q and %v, want the Deployment and the Service", name, got, err)
		}
	}
}

func TestReadRefusesWhatWouldLoseAnObjectOrExhaustTheMemory(t *testing.T) {
	aliases := "a: &a " + strings.Repeat("x", 1<<20) + "\nb: [" + strings.Repeat("*a,", 9) + "]\n"
	for name, tc := range map[string]struct{ text, want string }{
		"joined files": {yamlService + yamlDeployment, "line 5 repeats the key kind: want a line ---"},
		"a number as annotation": {
			"apiVersion: apps/v1\nkind: Deployment\nspec: {template: {metadata: {annotations: {podlease.io/standbys: 1}}}}",
			`spec.template.metadata.annotations["podlease.io/standbys"] is 1, which is no string: want the value in quotes`,
		},
		"off as a label":            {"apiVersion: v1\nkind: Service\nmetadata: {labels: {a: off}}", `labels["a"] is false`},
		"no kind":                   {"apiVersion: v1\nmetadata: {name: a}", `kind is ""`},
		"a kind in capitals":        {"apiVersion: v1\nkind: SERVICE", `kind is "SERVICE"`},
		"joined mappings":           {"{kind: Service}\n{kind: Job}", "want a line ---"},
		"JSON that ends early":      {jsonDeployment + jsonService[:30], "document 1"},
		"aliases of all documents":  {aliases + "---\n" + aliases, "document 2: the aliases repeat too much"},
		"an alias that has itself":  {"a: &a [*a]", "at most 200 levels"},
		"too many levels":           {"a: " + strings.Repeat("[", 300) + strings.Repeat("]", 300), "at most 200 levels"},
		"too many lists in another": {inLists(4000, jsonService), "at most 10 lists"},
	} {
		if got, err := read(tc.text); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %q and %v, want the error %q", name, got, err, tc.want)
		}
	}
}

func TestReadKeepsWorkloadsOfOtherKinds(t *testing.T) {
	for _, text := range []string{
		"apiVersion: extensions/v1beta1\nkind: Deployment\nspec: {template: {spec: {containers: [{name: a}]}}}",
		"kind: Rollout\nspec: {workloadRef: {kind: Deployment, name: a}}",
		"kind: Pod\nspec: {containers: [{name: a}]}",
	} {
		if got, err := read(text + "\nmetadata: {name: a}"); got != "*manifest.Foreign a" || err != nil {
			t.Errorf("got %q and %v, want a foreign workload for\n%s", got, err, text)
		}
	}
}

func TestFilesAreThoseOfKubectl(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"d/a.yaml", "d/b.json", "d/c.yml", "d/README.md", "d/sub/e.yaml", "x,y"} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		value     string
		recursive bool
		want      string
	}{
		{"d", false, "[d/a.yaml d/b.json d/c.yml] <nil>"},
		{"d", true, "[d/a.yaml d/b.json d/c.yml d/sub/e.yaml] <nil>"},
		{"d/*.json,-,d/sub", false, "[d/b.json - d/sub/e.yaml] <nil>"},
		{"x,y", false, "[x,y] <nil>"},
		{".", false, "--recursive"},
		{"http://127.0.0.1:1/a.yaml?b,d/sub", false, "[http://127.0.0.1:1/a.yaml?b d/sub/e.yaml] <nil>"},
	} {
		if got := fmt.Sprint(manifest.Files(tc.value, tc.recursive)); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %s, want %s", tc.value, got, tc.want)
		}
	}
}
