package chart_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	jsonpatch "github.com/evanphx/json-patch/v5"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"

	"github.com/podlease/podlease/internal/cli/adopt"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/gomega"
)

// adoptionStory is a release of testdata/singleton, whose user types what podlease adopt prints.
type adoptionStory struct {
	workload, values string
	// flags are those of adopt.
	flags string
	// rendered means that adopt reads the output of helm template, and not the cluster.
	rendered bool
	// states are those of the workload after the steps, the optional steps and the way back: its
	// replicas, its mode and its standbys.
	states []string
	// refusal is what the check of the first step says, if it fails.
	refusal string
}

var adoptionStories = map[string]adoptionStory{
	"a Deployment keeps its Pod until it goes back": {
		workload: "deployment/app", states: []string{"1", "1 worker", "1 worker 1", "0 worker 1", "1"},
	},
	"a rendered chart has no namespace and no name of the release": {
		workload: "deployment/app", rendered: true,
		states: []string{"1", "1 worker", "1 worker 1", "0 worker 1", "1"},
	},
	"a chart without replicas does not stay at 0": {
		workload: "deployment/app", values: "replicas: null", flags: "--first-rollout=recreate",
		states: []string{"1", "0", "0 worker", "1 worker", "1 worker 1", "0 worker 1", "0", "1"},
	},
	"Recreate returns after the optional RollingUpdate": {
		workload: "deployment/app", values: "strategy: {type: Recreate}",
		states: []string{"1", "1 worker", "1 worker 1", "0 worker 1", "1"},
	},
	"a StatefulSet of one needs no stop": {
		workload: "statefulset/app", values: "kind: StatefulSet",
		states: []string{"1", "1 worker", "1 worker 1", "0 worker 1", "1"},
	},
	"a DaemonSet is created again only on the way back": {
		workload: "daemonset/app", values: "{kind: DaemonSet, replicas: null}",
		states: []string{"all", "all worker", "none", "all"},
	},
	"the chart has another key": {
		workload: "deployment/app", values: "key: annotations", refusal: "find the value for the annotations",
	},
	"the chart gives the annotations to its agents too": {
		workload: "deployment/app", values: "agent: true", refusal: "DaemonSet agent has the same annotations",
	},
}

// No Pod and no webhook runs here. test/cluster/sidebyside follows the same steps in a cluster.
func TestTheHelmCommandsOfAdoptWorkAsPrinted(t *testing.T) {
	t.Parallel()
	cluster, tool := newInstallation(t, "helm"), sidecartest.BuildTool(t)
	folder, err := filepath.Abs("testdata/singleton")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	withEachHelm(t, func(t *testing.T, helm string) {
		for n, name := range slices.Sorted(maps.Keys(adoptionStories)) {
			t.Run(name, func(t *testing.T) {
				namespace := fmt.Sprintf("%s-%d", helm, n)
				env := []string{
					"KUBECONFIG=" + cluster.kubeconfig, "HELM=" + program(t, helm), "KUBECTL=" + program(t, "kubectl"),
					"TOOL=" + string(tool), "NS=" + namespace,
					"CHART=" + folder, "VERSION=1.0.0", "VALUES=own.yaml", "RELEASE=mail",
				}
				adoptionStories[name].run(&helmUser{
					WithT: NewWithT(t), t: t, admin: cluster.admin, namespace: namespace, dir: t.TempDir(), env: env,
					values: []byte("{}"),
				})
			})
		}
	})
}

func (s adoptionStory) run(u *helmUser) {
	put(u.t, filepath.Join(u.dir, "own.yaml"), s.values)
	u.must(`helm install mail "$CHART" -n $NS --create-namespace -f own.yaml`)
	before := u.spec(s.workload)
	ask := "podlease adopt -n $NS --stop-signal=TERM -o json " + s.workload + " " + s.flags
	if s.rendered {
		ask = `helm template mail "$CHART" -n $NS | ` + ask + " -f -"
	}
	var plan adopt.Plan
	u.Expect(json.Unmarshal([]byte(u.must(ask)), &plan)).To(Succeed())
	if s.refusal != "" {
		u.save(plan.Steps[0].Values)
		out, err := u.shell(plan.Steps[0].Commands[0])
		u.Expect(err).To(MatchError("exit status 1"), out)
		u.Expect(out).To(ContainSubstring(s.refusal))
		return
	}

	optional := adopt.Step{Commands: []string{`helm upgrade mail "$CHART" -n $NS -f own.yaml -f podlease.yaml`}}
	states := []string{stateOf(u.spec(s.workload))}
	for _, step := range slices.Concat(plan.Steps, plan.Optional, []adopt.Step{optional}, plan.WayBack) {
		u.save(step.Values)
		for _, command := range step.Commands {
			if strings.Contains(command, " wait ") || strings.Contains(command, " rollout status ") {
				continue
			}
			u.must(command)
			states = append(states, stateOf(u.spec(s.workload)))
		}
	}
	u.Expect(slices.Compact(states)).To(Equal(s.states))
	u.Expect(u.spec(s.workload)).To(Equal(before))
	if !strings.Contains(s.values, "replicas: null") {
		u.must(`helm upgrade mail "$CHART" -n $NS -f own.yaml --set replicas=3`) // Helm still owns the field
	}
}

// helmUser has a shell, and a folder with files of values.
type helmUser struct {
	*WithT
	t         *testing.T
	admin     kubernetes.Interface
	namespace string
	dir       string
	env       []string
	values    []byte
}

func (u *helmUser) shell(line string) (string, error) {
	const programs = `helm() { "$HELM" "$@"; }; kubectl() { "$KUBECTL" "$@"; }; podlease() { "$TOOL" "$@"; }; `
	cmd := exec.CommandContext(u.t.Context(), "sh", "-c", programs+line)
	cmd.Dir, cmd.Env = u.dir, append(os.Environ(), u.env...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return string(out) + stderr.String(), err
	}
	return string(out), nil
}

func (u *helmUser) must(line string) string {
	out, err := u.shell(line)
	u.Expect(err).NotTo(HaveOccurred(), "%s\n%s", line, out)
	return out
}

func (u *helmUser) save(values adopt.Tree) {
	if len(values) == 0 {
		return
	}
	patch, err := json.Marshal(values)
	u.Expect(err).NotTo(HaveOccurred())
	u.values, err = jsonpatch.MergePatch(u.values, patch)
	u.Expect(err).NotTo(HaveOccurred())
	put(u.t, filepath.Join(u.dir, adopt.ValuesFile), string(u.values))
}

// spec is empty if the workload does not exist. A Deployment has the fields of all three kinds that
// matter here.
func (u *helmUser) spec(workload string) (spec appsv1.DeploymentSpec) {
	kind, name, _ := strings.Cut(workload, "/")
	body, err := u.admin.AppsV1().RESTClient().Get().Namespace(u.namespace).Resource(kind+"s").Name(name).
		SetHeader("Accept", "application/json").DoRaw(u.t.Context())
	if !apierrors.IsNotFound(err) {
		u.Expect(err).NotTo(HaveOccurred())
		u.Expect(json.Unmarshal(body, &struct{ Spec *appsv1.DeploymentSpec }{&spec})).To(Succeed())
	}
	return spec
}

func stateOf(spec appsv1.DeploymentSpec) string {
	count, set := "all", spec.Template.Annotations
	switch {
	case spec.Selector == nil:
		count = "none"
	case spec.Replicas != nil:
		count = fmt.Sprint(*spec.Replicas)
	}
	return strings.TrimSpace(count + " " + set[annotations.Mode] + " " + set[annotations.Standbys])
}
