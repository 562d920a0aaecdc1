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

// partsOf returns the parts that need accept in a worker with this Pod spec.
func partsOf(t *testing.T, format string, args ...any) []advice.Part {
	t.Helper()
	d := deployment(2, nil, "mode", "worker")
	fill(t, &d.Spec.Template.Spec, format, args...)
	w, _ := advice.AsWorkload(d)
	return slices.DeleteFunc(w.Parts(nil), func(p advice.Part) bool { return !p.NeedsAccept() })
}

func TestADirectoryForEachPodIsOtherData(t *testing.T) {
	const claim, data = "persistentVolumeClaim: {claimName: a}", "mountPath: /data"
	for name, tc := range map[string]struct {
		field, variable, mount, volume, pod string
		isPart                              bool
	}{
		"the Pod's name":              {"metadata.name", "FIELD", data, claim, "", true},
		"the same through a variable": {"metadata.name", "LATER", data, "nfs: {}", "", true},
		"the Pod's index":             {"metadata.labels['apps.kubernetes.io/pod-index']", "FIELD", data, claim, "", true},
		"the machine's name":          {"spec.nodeName", "FIELD", data, claim, "", true},
		"the only machine's name":     {"spec.nodeName", "FIELD", data, claim, "nodeName: a", false},
		"the namespace":               {"metadata.namespace", "FIELD", data, claim, "", false},
		"a constant":                  {"metadata.name", "EARLIER", data, claim, "", false},
		"logs":                        {"metadata.name", "FIELD", "mountPath: /var/log/app", claim, "", false},
		"a read-only mount":           {"metadata.name", "FIELD", data + ", readOnly: true", claim, "", false},
		"a file of a ConfigMap":       {"metadata.name", "FIELD", data, "configMap: {}", "", false},
	} {
		got := partsOf(t, `{containers: [{name: app, volumeMounts: [{name: data, subPathExpr: $(%s), %s}], env: [
			{name: EARLIER, value: $(FIELD)}, {name: FIELD, valueFrom: {fieldRef: {fieldPath: %q}}},
			{name: LATER, value: a/$(FIELD)}]}], volumes: [{name: data, %s}], %s}`,
			tc.variable, tc.mount, tc.field, tc.volume, tc.pod)
		if (len(got) == 1 && got[0].Name == "volume/data") != tc.isPart {
			t.Errorf("%s: parts %v, want volume/data = %v", name, got, tc.isPart)
		}
	}
}

func TestAHookThatAlsoSleepsActs(t *testing.T) {
	for script, acts := range map[string]bool{
		"save.sh;/bin/sleep 5": true, "/app/save&&/usr/bin/sleep 5": true, "save|/bin/sh -c sleep 5": true,
		"/bin/sleep 5": false, `exec /usr/bin/sleep "${DELAY}"`: false,
	} {
		got := partsOf(t, "containers: [{name: app, lifecycle: {preStop: {exec: {command: [/bin/sh, -ec, %q]}}}}]", script)
		if (len(got) > 0) != acts {
			t.Errorf("%s: parts %v, want a hook = %v", script, got, acts)
		}
	}
}

func TestTheRemedyForAnInitContainerNamesAStartupProbe(t *testing.T) {
	got := partsOf(t, "initContainers: [{name: migrate}]")
	if len(got) != 1 || !strings.Contains(got[0].Remedies[0].Text, "startupProbe") {
		t.Errorf("parts %v, want one whose remedy names a startupProbe, or the trial cuts a long step", got)
	}
}
