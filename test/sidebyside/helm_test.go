package sidebyside_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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
	// values is a JSON object, without the chart's valuesKey.
	values, firstValues []byte
	firstSettings       string
	plan                adopt.Plan
}

func install(s *side, c chart) *helmRelease {
	r := &helmRelease{side: s, chart: c, values: []byte("{}")}
	s.workload.Kind, s.workload.Metadata.Name = "Deployment", c.name
	s.workload.Spec.Template.Metadata.Labels = map[string]string{"app": c.name}
	s.run(clusterScript, "build", c.helm)
	r.provideVolume()
	r.set(`affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [%s]}}}`,
		nodeTerm("NotIn", safeNode))
	if !s.withPodlease || c.gain != adopt.FailOver {
		r.set(`affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: %s}]}}`,
			nodeTerm("In", doomedNode))
	}
	r.set("podAnnotations: {podlease.io/forward-cpu: 60m}") // so that a node with two cores has room for all Pods
	r.upgrade("--install")
	r.rolledOut()
	r.findService()
	r.firstValues, r.firstSettings = r.values, r.settings()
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
  nodeAffinity: %s}`, r.namespace, r.chart.claim, r.journal.dir, affinity), "kubectl", "create", "--filename=-")
	r.Expect(err).NotTo(HaveOccurred())
}

// set merges YAML into the values.
func (r *helmRelease) set(format string, args ...any) {
	patch, err := yaml.YAMLToJSON(fmt.Appendf(nil, format, args...))
	r.Expect(err).NotTo(HaveOccurred())
	r.values, err = jsonpatch.MergePatch(r.values, patch)
	r.Expect(err).NotTo(HaveOccurred())
}

func (r *helmRelease) valuesFile() string {
	text, file := r.values, filepath.Join(r.t.TempDir(), "values.json")
	if r.chart.valuesKey != "" {
		text = fmt.Appendf(nil, "{%q: %s}", r.chart.valuesKey, text)
	}
	r.Expect(os.WriteFile(file, text, 0o600)).To(Succeed())
	return file
}

func (r *helmRelease) folder() string { return "./testdata/charts/" + r.chart.name }

func (r *helmRelease) upgrade(flags ...string) {
	r.run(r.chart.helm, slices.Concat([]string{"upgrade", r.chart.name, r.folder(), "--namespace", r.namespace,
		"--values", r.valuesFile(), fmt.Sprint("--timeout=", timeout)}, flags)...)
}

// settings returns the fields of the Deployment that adopt may change.
func (r *helmRelease) settings() string {
	return r.kubectl("get", r.workload.String(), "--output=jsonpath={.spec['replicas','strategy','minReadySeconds']} "+
		"{.spec.template.metadata.annotations} {.spec.template.spec['affinity','topologySpreadConstraints']}")
}

// shell runs a line that adopt has printed. The stop signal keeps adopt from asking a registry.
func (r *helmRelease) shell(line string) string {
	return r.run("timeout", strconv.Itoa(int(timeout.Seconds())), "sh", "-c", fmt.Sprintf(
		`helm() { command %s "$@"; }; podlease() { %s --stop-signal=TERM "$@"; }; %s`,
		r.chart.helm, r.cluster.tool+" adopt", strings.ReplaceAll(line, "podlease adopt", "podlease")))
}

// adopt follows the steps. The control gets an annotation that means nothing.
func (r *helmRelease) adopt() {
	if !r.withPodlease {
		r.set("podAnnotations: {example.com/note: new}")
		r.upgrade()
		r.replaced()
		return
	}
	printed := r.shell(fmt.Sprintf("podlease adopt %s --namespace %s --output json %s",
		r.workload, r.namespace, strings.Join(r.chart.flags, " ")))
	r.Expect(json.Unmarshal([]byte(printed), &r.plan)).To(Succeed())
	r.Expect(r.plan.Gain).To(Equal(r.chart.gain), printed)
	if r.chart.tolerates {
		r.Expect(r.plan.Warnings).To(ContainElement(ContainSubstring("tolerationSeconds: 10")))
		const short = "operator: Exists, effect: NoExecute, tolerationSeconds: 10"
		r.set("tolerations: [{key: node.kubernetes.io/unreachable, %s}, {key: node.kubernetes.io/not-ready, %[1]s}]", short)
	}
	for _, step := range r.plan.Steps {
		r.Expect(step.Commands).NotTo(BeEmpty(), "the user must do a step by hand: %s", step.Text)
		for _, command := range step.Commands {
			if slices.Contains(strings.Fields(command), "patch") {
				r.upgradeInsteadOf(command, step.Helm)
			} else {
				r.shell(command)
			}
		}
	}
	r.replaced()
}

var (
	workloadPatch = regexp.MustCompile(` patch deployment/\S+ --type=merge -p '(.*)'$`)
	renderCheck   = regexp.MustCompile("`(helm template .*)` says \"(.*?)\"")
	helm4Flag     = regexp.MustCompile(`Helm 4 (--[a-z=-]+)`)
)

// upgradeInsteadOf makes a patch a change of the values, and follows the step's note for Helm.
func (r *helmRelease) upgradeInsteadOf(command, note string) {
	check := renderCheck.FindStringSubmatch(note)
	rendered := func() string {
		line := strings.NewReplacer("CHART", r.folder(), "VALUES", r.valuesFile()).Replace(check[1])
		return strings.Join(strings.Fields(r.shell(line)), " ")
	}
	if check != nil {
		r.Expect(rendered()).NotTo(ContainSubstring(check[2]), "the check passes without the annotations")
	}
	r.set("%s", r.valuesFor(command))
	if check != nil {
		r.Expect(rendered()).To(ContainSubstring(check[2]))
	}
	r.upgrade(r.flagsIn(note)...)
}

func (r *helmRelease) flagsIn(note string) []string {
	if found := helm4Flag.FindStringSubmatch(note); found != nil && r.chart.helm == "helm4" {
		return found[1:]
	}
	return nil
}

// valuesFor fails for a field that has no value in the charts.
func (r *helmRelease) valuesFor(command string) []byte {
	const noValue = "the chart has no value for "
	found := workloadPatch.FindStringSubmatch(command)
	r.Expect(found).NotTo(BeNil(), noValue+command)
	var patch struct {
		Spec struct {
			Replicas, Strategy, MinReadySeconds json.RawMessage
			Template                            struct {
				Metadata struct{ Annotations json.RawMessage }
				Spec     struct{ Affinity, TopologySpreadConstraints json.RawMessage }
			}
		}
	}
	decoder := json.NewDecoder(strings.NewReader(found[1]))
	decoder.DisallowUnknownFields()
	r.Expect(decoder.Decode(&patch)).To(Succeed(), noValue+command)
	spec, pod := patch.Spec, patch.Spec.Template
	var values []byte
	for key, value := range map[string]json.RawMessage{
		"replicaCount": spec.Replicas, "strategy": spec.Strategy, "minReadySeconds": spec.MinReadySeconds,
		"podAnnotations": pod.Metadata.Annotations, "affinity": pod.Spec.Affinity,
		"topologySpreadConstraints": pod.Spec.TopologySpreadConstraints,
	} {
		if value != nil {
			values = fmt.Appendf(values, "%s: %s\n", key, value)
		}
	}
	return values
}

func (r *helmRelease) newVersion() {
	r.set("version: 2")
	r.upgrade("--wait")
	r.replaced()
}

// goBack returns to the first revision. The control needs only Helm for that.
func (r *helmRelease) goBack() {
	var flags []string
	for _, step := range r.plan.WayBack {
		for _, command := range step.Commands {
			r.shell(command)
		}
		flags = r.flagsIn(step.Text)
	}
	if r.withPodlease {
		r.Expect(r.settings()).To(Equal(r.firstSettings), "after the commands of the way back")
	}
	if r.values = r.firstValues; r.chart.rollsBack {
		r.run(r.chart.helm, "rollback", r.chart.name, "1", "--namespace", r.namespace)
	} else {
		r.upgrade(flags...)
	}
	r.replaced()
	r.Expect(r.settings()).To(Equal(r.firstSettings))
	r.Expect(r.kubectl("get", "pods", "--output=jsonpath={..labels}{..image}")).NotTo(ContainSubstring("podlease"))
}

// scaleToZero fails if Helm may no longer change a field that the way back has patched.
func (r *helmRelease) scaleToZero() {
	r.set("replicaCount: 0")
	r.upgrade()
}
