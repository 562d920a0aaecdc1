package sidebyside_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	jsonpatch "github.com/evanphx/json-patch/v5"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/cli/adopt"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

// helmRelease is a chart on one side. Its methods act as a user who reads the output of adopt.
type helmRelease struct {
	*side
	chart chart
	// dir has the user's own values, and the file with those of adopt.
	dir           string
	firstSettings string
	plan          adopt.Plan
}

const ownValues = "values.yaml"

// smallForwarder leaves room for all Pods on a machine with two cores. podlease refuses it before the mode.
const smallForwarder = `{"podAnnotations": {"podlease.io/forward-cpu": "60m"}}`

func install(s *side, c chart) *helmRelease {
	r := &helmRelease{side: s, chart: c, dir: s.t.TempDir()}
	s.workload.Kind, s.workload.Metadata.Name = cmp.Or(c.kind, "Deployment"), c.name
	s.workload.Spec.Template.Metadata.Labels = map[string]string{"app": c.name}
	s.run(clusterScript, "build", c.helm)
	r.provideVolume()
	r.set(`affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [%s]}}}`,
		nodeTerm("NotIn", safeNode))
	if !s.withPodlease || c.gain != adopt.FailOver {
		r.set(`affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: %s}]}}`,
			nodeTerm("In", doomedNode))
	}
	r.set("journal: %s", r.journal.Dir)
	if c.values != "" {
		r.set("%s", c.values)
	}
	if s.withPodlease && c.podleaseValues != "" {
		r.set("%s", c.podleaseValues)
		r.set(smallForwarder)
	}
	r.merge(adopt.ValuesFile, []byte("{}"))
	r.upgrade("--install")
	r.rolledOut()
	if c.user != nil {
		r.findService()
	}
	r.firstSettings = r.settings()
	return r
}

func nodeTerm(operator, node string) string {
	return fmt.Sprintf("{matchExpressions: [{key: kubernetes.io/hostname, operator: %s, values: [%s]}]}", operator, node)
}

// provideVolume binds the chart's claim to the journal's folder. Only the doomed machine can mount a
// ReadWriteOnce volume.
func (r *helmRelease) provideVolume() {
	if r.chart.claim == "" {
		return
	}
	affinity := "null"
	if r.chart.claim == "ReadWriteOnce" {
		affinity = "{required: {nodeSelectorTerms: [" + nodeTerm("In", doomedNode) + "]}}"
	}
	r.pair.t.Cleanup(func() { _, _ = r.inspect("delete", "persistentvolume", r.namespace, "--wait=false") })
	_, err := testcluster.Run(r.ctx, fmt.Sprintf(`apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec: {claimRef: {namespace: %[1]s, name: data}, accessModes: [%s], capacity: {storage: 1Gi}, hostPath: {path: %s},
  nodeAffinity: %s}`, r.namespace, r.chart.claim, r.journal.Dir, affinity), "kubectl", "create", "--filename=-")
	r.Expect(err).NotTo(HaveOccurred())
}

// set merges YAML into the user's own values.
func (r *helmRelease) set(format string, args ...any) {
	patch, err := yaml.YAMLToJSON(fmt.Appendf(nil, format, args...))
	r.Expect(err).NotTo(HaveOccurred())
	r.merge(ownValues, patch)
}

// merge merges JSON into a file of values, below the chart's valuesKey.
func (r *helmRelease) merge(name string, patch []byte) {
	if r.chart.valuesKey != "" {
		patch = fmt.Appendf(nil, "{%q: %s}", r.chart.valuesKey, patch)
	}
	file := filepath.Join(r.dir, name)
	values, err := os.ReadFile(file)
	if os.IsNotExist(err) {
		values, err = []byte("{}"), nil
	}
	r.Expect(err).NotTo(HaveOccurred())
	values, err = jsonpatch.MergePatch(values, patch)
	r.Expect(err).NotTo(HaveOccurred())
	r.Expect(os.WriteFile(file, values, 0o600)).To(Succeed())
}

func (r *helmRelease) upgrade(flags ...string) {
	r.shell(fmt.Sprintf(`helm upgrade %s "$CHART" --namespace %s -f "$VALUES" -f %s --timeout=%v %s`,
		r.chart.name, r.namespace, adopt.ValuesFile, timeout, strings.Join(flags, " ")))
}

func (r *helmRelease) rollback(args ...string) {
	r.run(r.chart.helm, slices.Concat([]string{"rollback", r.chart.name, "--namespace", r.namespace}, args)...)
}

// settings returns the fields of the workload that adopt may change.
func (r *helmRelease) settings() string {
	return r.kubectl("get", r.workload.String(), "--output=jsonpath={.spec['replicas','strategy','minReadySeconds']} "+
		"{.spec.template.metadata.annotations} {.spec.template.spec['affinity','topologySpreadConstraints']}")
}

// shell runs a line as adopt prints it, in the folder of the values.
func (r *helmRelease) shell(line string) string {
	folder, err := filepath.Abs("testdata/charts/" + r.chart.name)
	r.Expect(err).NotTo(HaveOccurred())
	return r.run("env", "--chdir="+r.dir, "CHART="+folder, "VERSION=", "VALUES="+ownValues,
		"timeout", strconv.Itoa(int(timeout.Seconds())), "sh", "-c",
		fmt.Sprintf(`helm() { command %s "$@"; }; podlease() { %s "$@"; }; %s`, r.chart.helm, r.cluster.tool, line))
}

// adopt follows the steps. The control gets an annotation that means nothing.
func (r *helmRelease) adopt() {
	if !r.withPodlease {
		r.set("podAnnotations: {example.com/note: new}")
		r.upgrade()
		r.replaced()
		return
	}
	// The stop signal keeps adopt from asking a registry.
	printed := r.shell(fmt.Sprintf("podlease adopt %s --namespace %s --output json --stop-signal=TERM %s",
		r.workload, r.namespace, strings.Join(r.chart.flags, " ")))
	r.Expect(json.Unmarshal([]byte(printed), &r.plan)).To(Succeed())
	r.Expect(r.plan.Gain).To(Equal(r.chart.gain), printed)
	check := r.plan.Steps[0].Commands[0]
	r.shell("! " + check) // it must fail without the annotations
	for _, step := range r.plan.Steps {
		r.Expect(step.Commands).NotTo(BeEmpty(), "the user must do a step by hand: %s", step.Text)
		r.follow(step)
	}
	if !r.chart.onlySteps {
		for _, step := range r.plan.Optional {
			r.follow(step)
		}
		r.upgrade()
	}
	r.replaced()
}

func (r *helmRelease) follow(step adopt.Step) {
	if step.Values != nil {
		values, err := json.Marshal(step.Values)
		r.Expect(err).NotTo(HaveOccurred())
		r.merge(adopt.ValuesFile, values)
		if strings.Contains(string(values), "podlease.io/mode") {
			r.merge(adopt.ValuesFile, []byte(smallForwarder))
		}
	}
	for _, command := range step.Commands {
		r.shell(command)
	}
}

func (r *helmRelease) newVersion() {
	r.keepsItsPods(func() {
		r.set("version: 2")
		r.upgrade("--wait")
	})
}

func (r *helmRelease) lastVersion() {
	r.keepsItsPods(func() {
		r.set("version: 1")
		r.rollback("--wait")
	})
}

// keepsItsPods expects that a change replaces all Pods by as many new ones.
func (r *helmRelease) keepsItsPods(change func()) {
	before := r.podFields(".metadata.uid")
	change()
	r.replaced()
	r.Expect(r.podFields(".metadata.uid")).To(And(HaveLen(len(before)), HaveEach(Not(BeElementOf(before)))))
}

// goBack returns to the first settings. The control needs only Helm for that.
func (r *helmRelease) goBack() {
	if !r.withPodlease {
		r.rollback("1")
	}
	for _, step := range r.plan.WayBack {
		for _, command := range step.Commands {
			if r.chart.rollsBack && strings.HasPrefix(command, "helm upgrade") && !strings.Contains(command, "--dry-run") {
				r.rollback("1")
			} else {
				r.shell(command)
			}
		}
	}
	r.replaced()
	r.Expect(r.settings()).To(Equal(r.firstSettings))
	r.Expect(r.kubectl("get", "pods", "--output=jsonpath={..labels}{..image}")).NotTo(ContainSubstring("podlease"))
}

// scaleToZero fails if Helm may no longer change the replicas after the way back.
func (r *helmRelease) scaleToZero() {
	r.Expect(os.WriteFile(filepath.Join(r.dir, adopt.ValuesFile), nil, 0o600)).To(Succeed())
	r.set("replicaCount: 0")
	r.upgrade()
}
