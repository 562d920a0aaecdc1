package podplan

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func parsed[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), &value); err != nil {
		t.Fatal(text, err)
	}
	return value
}

func TestWhichPortsTheModeServerForwards(t *testing.T) {
	for ports, want := range map[string]string{
		"{name: http}, {name: grpc}":                                  "http grpc",
		"{name: http}, {name: dns, protocol: UDP}":                    "http",
		"{name: http}, {name: http-metrics}, {name: prom}":            "http",
		"{name: metricsservice}, {name: promotions}":                  "promotions",
		"{containerPort: 8080}, {containerPort: 9000}":                "tcp-8080 tcp-9000",
		"{containerPort: 8080}, {name: grpc, containerPort: 9000}":    "grpc",
		"{containerPort: 9100}, {name: metrics, containerPort: 9100}": "",
	} {
		app := parsed[corev1.Container](t, "ports: ["+ports+"]")
		if got := ClientPorts(&app); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("of %s, the mode forwards %q, want %q", ports, got, want)
		}
	}
}

func TestWhenAStandbyListensAtTheAppsNumber(t *testing.T) {
	const hook = "lifecycle: {preStop: {httpGet: {port: 8080}}}"
	for name, c := range map[string]struct {
		containers string
		number     int32
		want       Sharing
	}{
		"an ordinary port":           {"{name: app}", 8080, Shared},
		"a low port":                 {"{name: app}", 80, SharedIfAllowed},
		"a probe that podlease runs": {"{name: app, livenessProbe: {httpGet: {port: 8080}}}", 8080, Shared},
		"a hook of the kubelet":      {"{name: app, " + hook + "}", 8080, CalledByKubelet},
		"a probe of a known sidecar": {
			"{name: app}, {name: daprd, livenessProbe: {httpGet: {port: 8080}}}", 8080, CalledByKubelet,
		},
		"another container's port": {"{name: app}, {name: proxy, ports: [{containerPort: 8080}]}", 8080, KeptByApp},
	} {
		pod := parsed[corev1.Pod](t,
			"{metadata: {annotations: {podlease.io/mode: worker}}, spec: {containers: ["+c.containers+"]}}")
		if got := OutlineOf(&pod).SharingOf(c.number); got != c.want {
			t.Errorf("%s: sharing %d, want %d", name, got, c.want)
		}
	}
}
