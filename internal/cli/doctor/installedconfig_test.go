package doctor

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestDefaultTimesThatRefuseEachOrdinaryPod(t *testing.T) {
	for sidecar, want := range map[string]string{
		"{}": "",
		"{defaults: {ttl: 60s}, quarantine: 61s}": "",
		"{defaults: {ttl: 60s}}":                  "sidecar.quarantine=1m1s",
		"{defaults: {stopBudget: 5s}}":            "it works with ttl=",
	} {
		e := &examination{}
		err := e.installed.parse("quorums: {eu: {}}\nsidecar: " + sidecar)
		e.check(t.Context(), "defaults", e.defaults)
		got := e.result.checks
		if err != nil || len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%s: %+v, want %q; error %v", sidecar, got, want, err)
		}
	}
}

func TestARefusalDependsOnTheInstalledSettings(t *testing.T) {
	const known = "quorums: {default: {}}\n"
	for name, c := range map[string]struct {
		config, key, value, failure string
		replicas                    int32
		warns                       bool
	}{
		"a value that is always wrong": {key: "ttl", value: "banana", warns: true},
		"a time that may fit":          {key: "stop-budget", value: "5s"},
		"the same without its Pod":     {key: "stop-budget", value: "5s", replicas: 1, warns: true},
		"a time that does not fit":     {config: known, key: "stop-budget", value: "5s", warns: true},
		"a time that fits":             {config: known + "sidecar: {defaults: {ttl: 20s}}", key: "stop-budget", value: "5s"},
		"a quorum that is missing":     {config: known, key: "quorum", value: "eu", warns: true},
		"a quorum that may exist":      {key: "quorum", value: "eu", replicas: 1},
		"only Kubernetes knows":        {key: "quorum", value: "eu", failure: "denied", warns: true},
	} {
		d := &appsv1.Deployment{}
		d.Namespace, d.Name, d.Spec.Replicas = "shop", "web", &c.replicas
		d.Spec.Template.Annotations = map[string]string{annotations.Mode: "worker", annotations.Prefix + c.key: c.value}
		d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "app", Command: []string{"/app"}}}
		w, _ := advice.AsWorkload(d)
		w.Failure = c.failure
		e := &examination{roleLabels: []string{annotations.Role}}
		err := e.installed.parse(c.config)
		e.review(w, nil, advice.Cluster{Installed: e.installed.settings()})
		if err != nil || warns(e) != c.warns {
			t.Errorf("%s: %+v, want a warning: %v; error %v", name, e.result.checks, c.warns, err)
		}
	}
}
