// Package chart_test checks what cannot be checked in charts/podlease/tests: that config/ is a copy
// of the chart with default values, and that the values agree with the rest of the repository.
package chart_test

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/markdown"
	"github.com/podlease/podlease/internal/testkit/need"
)

var update = flag.Bool("update", false, "write config/ and the schema of the values")

const (
	chart     = "../../../charts/podlease"
	configDir = "../../../config"
	namespace = "podlease-system"
)

// program returns the path of a tool: $NAME, the folder of the test's API server, or $PATH.
func program(t *testing.T, name string) string {
	t.Helper()
	if path := os.Getenv(strings.ToUpper(name)); path != "" {
		return path
	}
	switch name {
	case "helm", "helm4", "kubectl":
		return controlplane.Tool(t, name)
	case "promtool":
		return need.Program(t, name, "prometheus")
	}
	return need.Program(t, name, name)
}

// run runs a tool. The error contains the tool's error output.
func run(t *testing.T, name string, args ...string) ([]byte, error) {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program(t, name), args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %v: %w: %s", name, args, err, &stderr)
	}
	return out, err
}

// render renders the chart for a version of Kubernetes, with values such as "sidecar.ttl=3s".
func render(t *testing.T, kubernetes string, values ...string) ([]byte, error) {
	t.Helper()
	args := []string{"template", "podlease", chart, "--namespace", namespace, "--kube-version", kubernetes, "--skip-tests"}
	for _, v := range values {
		args = append(args, "--set", v)
	}
	return run(t, "helm", args...)
}

// template is like render, but fails the test if the chart does not render.
func template(t *testing.T, values ...string) []byte {
	t.Helper()
	out, err := render(t, "1.37.0", values...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func kustomize(t *testing.T, dir string) []byte {
	t.Helper()
	out, err := run(t, "kubectl", "kustomize", filepath.Join(configDir, dir))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// documented returns the code blocks of a language under a heading of a page. An empty heading means
// the whole page.
func documented(t *testing.T, page, heading, language string) []string {
	t.Helper()
	code, err := markdown.ReadCode("../../../docs/"+page, heading, language)
	if err != nil {
		t.Fatal(err)
	}
	return code
}

var separator = regexp.MustCompile(`(?m)^---\n`)

// objects parses a stream of manifests. The keys are kind/namespace/name.
func objects(t *testing.T, stream []byte) map[string]*unstructured.Unstructured {
	t.Helper()
	out := map[string]*unstructured.Unstructured{}
	for _, text := range separator.Split(string(stream), -1) {
		o := &unstructured.Unstructured{}
		if err := yaml.UnmarshalStrict([]byte(text), &o.Object); err != nil {
			t.Fatalf("%v in:\n%s", err, text)
		}
		if o.Object != nil {
			out[key(o)] = withoutHelm(o)
		}
	}
	return out
}

func key(o *unstructured.Unstructured) string {
	return strings.Join([]string{o.GetKind(), o.GetNamespace(), o.GetName()}, "/")
}

// helmOnly are the labels and annotations that only installations with Helm have.
var helmOnly = []string{
	"helm.sh/chart", "helm.sh/resource-policy", "app.kubernetes.io/managed-by", "app.kubernetes.io/version",
	"checksum/config", syncWave, "argocd.argoproj.io/sync-options", "argocd.argoproj.io/compare-options",
}

// withoutHelm removes the labels and annotations in helmOnly.
func withoutHelm(o *unstructured.Unstructured) *unstructured.Unstructured {
	for _, path := range [][]string{{"metadata"}, {"spec", "template", "metadata"}} {
		for _, field := range []string{"labels", "annotations"} {
			at := append(slices.Clone(path), field)
			values, found, _ := unstructured.NestedMap(o.Object, at...)
			if !found {
				continue
			}
			for _, k := range helmOnly {
				delete(values, k)
			}
			if len(values) == 0 {
				unstructured.RemoveNestedField(o.Object, at...)
				continue
			}
			_ = unstructured.SetNestedMap(o.Object, values, at...)
		}
	}
	return o
}

// folder returns the folder of config/ for an object.
func folder(o *unstructured.Unstructured) string {
	switch kind := o.GetKind(); {
	case strings.HasSuffix(kind, "WebhookConfiguration"):
		return "webhook"
	case strings.HasPrefix(kind, "ValidatingAdmissionPolicy"):
		return "policy"
	case kind == "ServiceAccount", strings.HasSuffix(kind, "Role"), strings.HasSuffix(kind, "RoleBinding"):
		return "rbac"
	case strings.Contains(o.GetName(), "redis"):
		return "redis"
	}
	return "controller"
}

var kindWords = regexp.MustCompile(`([a-z])([A-Z])`)

func fileName(o *unstructured.Unstructured) string {
	name := strings.TrimPrefix(strings.TrimPrefix(o.GetName(), "podlease-"), "podlease")
	kind := strings.ToLower(kindWords.ReplaceAllString(o.GetKind(), "${1}_$2"))
	if o.GetKind() == "ClusterRole" && strings.HasPrefix(name, "sidecar") {
		kind = "role"
	}
	return strings.TrimPrefix(strings.ReplaceAll(name, "-", "_")+"_"+kind+".yaml", "_")
}

var (
	sourceLine = regexp.MustCompile(`(?m)^# Source: (.*)\n`)
	// The dots in the names match any character, which does no harm here.
	helmLine         = regexp.MustCompile(`(?m)^ +(` + strings.Join(helmOnly, "|") + `):.*\n`)
	emptyAnnotations = regexp.MustCompile(`(?m)^( *)annotations:\n((?: *#.*\n)*)( *)(\S)`)
)

// withoutHelmLines does the same as withoutHelm to the text of a manifest, and keeps the comments.
func withoutHelmLines(manifest string) string {
	manifest = helmLine.ReplaceAllString(sourceLine.ReplaceAllString(manifest, ""), "")
	return emptyAnnotations.ReplaceAllStringFunc(manifest, func(m string) string {
		g := emptyAnnotations.FindStringSubmatch(m)
		if len(g[3]) > len(g[1]) {
			return m
		}
		return g[3] + g[4]
	})
}

// write writes config/ from the chart with default values.
func write(t *testing.T) {
	t.Helper()
	files := map[string][]string{}
	for _, text := range separator.Split(string(template(t)), -1) {
		o := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(text), &o.Object); err != nil || o.Object == nil {
			continue
		}
		dir := folder(o)
		files[dir] = append(files[dir], fileName(o))
		source := "charts/" + sourceLine.FindStringSubmatch(text)[1]
		put(t, filepath.Join(configDir, dir, fileName(o)), generatedFrom(source)+withoutHelmLines(text))
	}
	for dir, names := range files {
		slices.Sort(names)
		put(t, filepath.Join(configDir, dir, "kustomization.yaml"), kustomization(names))
	}
	put(t, filepath.Join(configDir, "default", "namespace.yaml"),
		generatedFrom(generator)+"apiVersion: v1\nkind: Namespace\nmetadata:\n  name: "+namespace+"\n")
	put(t, filepath.Join(configDir, "default", "kustomization.yaml"), kustomization(
		[]string{"namespace.yaml", "../rbac", "../controller", "../webhook", "../policy", "../redis"}))
}

// generator is the source of the files in config/ that no template of the chart has.
const generator = "test/apiserver/chart/chart_test.go"

// generatedFrom returns the header of a file in config/.
func generatedFrom(source string) string {
	return "# Code generated from " + source + ". DO NOT EDIT.\n" +
		"# Change that file, and run: go test ./test/apiserver/chart -update\n\n"
}

func kustomization(names []string) string {
	return generatedFrom(generator) + "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources:\n- " +
		strings.Join(names, "\n- ") + "\n"
}

func put(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// An installation with kustomize must have the same objects as one with Helm.
func TestConfigIsACopyOfTheChart(t *testing.T) {
	if *update {
		write(t)
	}
	fromHelm := objects(t, template(t))
	fromKustomize := objects(t, kustomize(t, "default"))
	delete(fromKustomize, "Namespace//"+namespace)
	for k, want := range fromHelm {
		got, ok := fromKustomize[k]
		if !ok {
			t.Errorf("config/ lacks %s", k)
			continue
		}
		if !reflect.DeepEqual(got.Object, want.Object) {
			t.Errorf("%s differs: run go test ./test/apiserver/chart -update\nchart:\n%s\nconfig:\n%s", k, show(want), show(got))
		}
	}
	for k := range fromKustomize {
		if fromHelm[k] == nil {
			t.Errorf("the chart lacks %s", k)
		}
	}
}

func show(o *unstructured.Unstructured) string {
	raw, err := yaml.Marshal(o.Object)
	if err != nil {
		return fmt.Sprint(err)
	}
	return string(raw)
}
