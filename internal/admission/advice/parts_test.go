package advice_test

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/admission/advice"
)

// The property test of podlease adopt has the parts that do not depend on one another.
func TestPartsDependOnWhereThePodsRun(t *testing.T) {
	const (
		volumes  = "volumes: [{name: a, hostPath: {path: /srv}}, {name: b, persistentVolumeClaim: {claimName: b}}]\n"
		hooks    = "containers: [{name: app, lifecycle: {postStart: {httpGet: {}}, preStop: {exec: {command: [leave]}}}}]"
		affinity = "affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: "
	)
	for spec, want := range map[string]string{
		volumes: "volume/a volume/b",
		volumes + "nodeSelector: {kubernetes.io/hostname: a}":                                   "",
		volumes + affinity + "kubernetes.io/hostname, labelSelector: {matchLabels: {a: b}}}]}}": "",
		volumes + affinity + "kubernetes.io/hostname, labelSelector: {matchLabels: {a: c}}}]}}": "volume/a volume/b",
		volumes + affinity + "zone, labelSelector: {matchLabels: {a: b}}}]}}":                   "volume/a volume/b",

		"{hostname: a, subdomain: b, hostPID: true, hostIPC: true}": "address/hostname device/host",
		hooks: "hook/preStop-each-term",
	} {
		d := deployment(2, nil, "mode", "worker")
		d.Spec.Template.Labels = map[string]string{"a": "b"}
		if err := yaml.UnmarshalStrict([]byte(spec), &d.Spec.Template.Spec); err != nil {
			t.Fatal(err)
		}
		w, _ := advice.AsWorkload(d)
		var got []string
		for _, part := range w.Parts(nil) {
			got = append(got, part.Name)
		}
		if !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("got %q, want %q for\n%s", got, want, spec)
		}
	}
}

func TestApplyWarnsAboutADeviceOnlyIfAPodCanStandBy(t *testing.T) {
	for _, tc := range []struct {
		mode     string
		replicas int32
		strategy appsv1.DeploymentStrategyType
		warns    bool
	}{
		{"worker", 2, appsv1.RecreateDeploymentStrategyType, true},
		{"worker", 1, appsv1.RollingUpdateDeploymentStrategyType, true},
		{"worker", 1, appsv1.RecreateDeploymentStrategyType, false},
		{"ask", 2, appsv1.RollingUpdateDeploymentStrategyType, false},
	} {
		d := deployment(tc.replicas, nil, "mode", tc.mode)
		d.Spec.Strategy.Type = tc.strategy
		d.Spec.Template.Spec.HostPID = true
		hints, refusal := strings.Join(check(t, d).Hints, "\n"), check(t, d).Refusal
		if strings.Contains(hints, "device/host: ") != tc.warns || refusal != nil {
			t.Errorf("%+v: hints %q, refusal %v", tc, hints, refusal)
		}
	}
}
