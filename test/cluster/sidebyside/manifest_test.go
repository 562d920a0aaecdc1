package sidebyside_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

// workload is the object of a manifest that asks for podlease.
type workload struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		Template struct {
			Metadata struct{ Labels, Annotations map[string]string }
		}
	}
}

// String returns the workload's name for kubectl, such as deployment/web.
func (w workload) String() string { return strings.ToLower(w.Kind) + "/" + w.Metadata.Name }

// selector returns a flag of kubectl that selects the workload's Pods.
func (w workload) selector() string {
	return "--selector=app=" + w.Spec.Template.Metadata.Labels["app"]
}

func documents(g Gomega, manifest string) (all []*yaml.Node) {
	for decoder := yaml.NewDecoder(strings.NewReader(manifest)); ; {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all
		}
		g.Expect(err).NotTo(HaveOccurred())
		all = append(all, &document)
	}
}

func findWorkload(g Gomega, manifest string) workload {
	var found []workload
	for _, document := range documents(g, manifest) {
		var w workload
		g.Expect(document.Decode(&w)).To(Succeed())
		if a := w.Spec.Template.Metadata.Annotations; a["podlease.io/inject"] == "true" || a["podlease.io/mode"] != "" {
			found = append(found, w)
		}
	}
	g.Expect(found).To(HaveLen(1), "one object must have the annotation podlease.io/inject or podlease.io/mode")
	g.Expect(found[0].Spec.Template.Metadata.Labels).To(HaveKey("app"))
	return found[0]
}

// withoutPodlease removes podlease's annotations, and its labels from selectors.
func withoutPodlease(g Gomega, manifest string) string {
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	for _, document := range documents(g, manifest) {
		removeKeys(document, "podlease.io/")
		g.Expect(encoder.Encode(document)).To(Succeed())
	}
	g.Expect(encoder.Close()).To(Succeed())
	return text.String()
}

func removeKeys(node *yaml.Node, prefix string) {
	for i := len(node.Content) - 2; node.Kind == yaml.MappingNode && i >= 0; i -= 2 {
		if strings.HasPrefix(node.Content[i].Value, prefix) {
			node.Content = slices.Delete(node.Content, i, i+2)
		}
	}
	for _, child := range node.Content {
		removeKeys(child, prefix)
	}
}

// apply applies the row's manifest with the row's patches, and then with more patches.
func (s *side) apply(more ...string) { s.applyText(s.manifest(more...)) }

func (s *side) manifest(more ...string) string {
	file, err := os.ReadFile(filepath.Join("testdata", s.row.manifest))
	s.Expect(err).NotTo(HaveOccurred())
	manifest := strings.ReplaceAll(string(file), "/JOURNAL", s.journal.Dir)
	s.workload = findWorkload(s, manifest)
	if s.withPodlease {
		return s.patched(manifest, slices.Concat(s.row.patches, more))
	}
	return withoutPodlease(s, s.patched(manifest, slices.Concat(s.row.patches, s.row.controlPatches, more)))
}

func (s *side) applyText(manifest string) {
	_, err := testcluster.Run(s.ctx, manifest, "kubectl", "apply", "--namespace", s.namespace,
		"--validate=strict", "--filename=-")
	s.Expect(err).NotTo(HaveOccurred())
}

func (s *side) patched(manifest string, patches []string) string {
	if len(patches) == 0 {
		return manifest
	}
	dir, overlay := s.t.TempDir(), []byte("resources: [manifest.yaml]\npatches:\n")
	for _, patch := range patches {
		overlay = fmt.Appendf(overlay, "- patch: %q\n", fmt.Sprintf(
			"apiVersion: apps/v1\nkind: %s\nmetadata: {name: %s}\nspec: {%s}",
			s.workload.Kind, s.workload.Metadata.Name, patch))
	}
	s.Expect(os.WriteFile(filepath.Join(dir, "manifest.yaml"), []byte(manifest), 0o600)).To(Succeed())
	s.Expect(os.WriteFile(filepath.Join(dir, "kustomization.yaml"), overlay, 0o600)).To(Succeed())
	return s.run("kubectl", "kustomize", dir)
}

// annotation returns a patch that sets one of podlease's annotations, such as "on-loss".
func annotation(name, value string) string {
	return fmt.Sprintf("template: {metadata: {annotations: {podlease.io/%s: %q}}}", name, value)
}

// podSpec returns a patch that sets fields of the Pods.
func podSpec(fields string) string {
	return "template: {spec: {" + strings.Join(strings.Fields(fields), " ") + "}}"
}

// container returns a patch that sets fields of the container with the name app.
func container(fields string) string { return podSpec("containers: [{name: app, " + fields + "}]") }

func TestTheControlLacksOnlyTheKeysOfPodlease(t *testing.T) {
	g := NewWithT(t)
	g.Expect(withoutPodlease(g, `spec: {selector: {podlease.io/role: active, app: a}, list: [{podlease.io/a: b}, c]}`)).
		To(MatchYAML(`spec: {selector: {app: a}, list: [{}, c]}`))
}

func TestEachRowIsComplete(t *testing.T) {
	for name, r := range rows {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			if r.chart != nil {
				g.Expect(filepath.Join("testdata", "charts", r.chart.name)).To(BeADirectory())
				g.Expect(r.chart.podleaseValues).To(ContainSubstring("podlease.io/mode"))
			} else {
				manifest, err := os.ReadFile(filepath.Join("testdata", r.manifest))
				g.Expect(err).NotTo(HaveOccurred())
				findWorkload(g, string(manifest))
			}
			g.Expect(name).To(MatchRegexp(`^[a-z0-9-]{1,40}$`))
			g.Expect(r.event).NotTo(BeEmpty())
			g.Expect(r.do).NotTo(BeNil())
			hasReason, hasBound := r.bound.why != "", r.bound != bound{why: r.bound.why}
			g.Expect(hasReason).To(Equal(hasBound), "a bound needs its reason")
		})
	}
}
