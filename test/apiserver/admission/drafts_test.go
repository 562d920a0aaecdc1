package admission_test

import (
	"context"
	"slices"
	"strings"

	jsonpatch "github.com/evanphx/json-patch/v5"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// draft is a manifest as merge patches in YAML. NS stands for its namespace.
type draft struct {
	kind    string
	patches []string
}

// orders returns a workload without podlease. A Deployment and a StatefulSet have two replicas.
func orders(kind string) draft {
	d := draft{kind: kind}.with("{apiVersion: apps/v1, kind: " + kind + ", metadata: {namespace: NS, name: orders}}").
		template("{metadata: {labels: {app: orders}}}").app("")
	switch kind {
	case "CronJob":
		d = d.spec("schedule: '@daily'")
		fallthrough
	case "Job":
		return d.with("apiVersion: batch/v1").pod("restartPolicy: Never")
	case "Deployment", "StatefulSet":
		d = d.spec("replicas: 2")
	}
	return d.spec("selector: {matchLabels: {app: orders}}")
}

func worker(kind string) draft { return orders(kind).keys("mode: worker") }

func (d draft) with(patch string) draft {
	return draft{d.kind, append(slices.Clip(d.patches), patch)}
}

func (d draft) meta(fields string) draft { return d.with("metadata: {" + fields + "}") }
func (d draft) spec(fields string) draft { return d.with("spec: {" + fields + "}") }
func (d draft) pod(fields string) draft  { return d.template("{spec: {" + fields + "}}") }

func (d draft) template(patch string) draft {
	if d.kind == "CronJob" {
		return d.spec("jobTemplate: {spec: {template: " + patch + "}}")
	}
	return d.spec("template: " + patch)
}

func (d draft) annotations(fields string) draft {
	return d.template("{metadata: {annotations: {" + fields + "}}}")
}

// keys adds annotations, each without the prefix.
func (d draft) keys(pairs ...string) draft {
	return d.annotations("podlease.io/" + strings.Join(pairs, ", podlease.io/"))
}

const appContainer = "name: app, image: 'registry:5000/app:1', command: [/app]"

func (d draft) app(fields string) draft { return d.containers(appContainer + ", " + fields) }

func (d draft) containers(fields ...string) draft {
	return d.pod("containers: [{" + strings.Join(fields, "}, {") + "}]")
}

// put creates or replaces the object of a draft.
func (s singleton) put(d draft) error {
	GinkgoHelper()
	text := []byte("{}")
	for _, patch := range d.patches {
		change, err := yaml.YAMLToJSON([]byte(strings.ReplaceAll(patch, "NS", s.namespace)))
		Expect(err).NotTo(HaveOccurred(), patch)
		text, err = jsonpatch.MergePatch(text, change)
		Expect(err).NotTo(HaveOccurred(), patch)
	}
	o := &unstructured.Unstructured{}
	Expect(o.UnmarshalJSON(text)).To(Succeed())
	s.warnings.Reset()
	if objects.Get(s.ctx, client.ObjectKeyFromObject(o), o.DeepCopy()) != nil {
		return s.client.Create(s.ctx, o)
	}
	return s.client.Update(s.ctx, o)
}

// among returns a new namespace with the objects.
func among(ctx context.Context, stored ...draft) singleton {
	GinkgoHelper()
	s := newSingleton(ctx, "Deployment")
	for _, d := range stored {
		Expect(s.put(d)).To(Succeed())
	}
	return s
}
