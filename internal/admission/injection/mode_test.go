package injection_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// withMode returns a Pod that has a mode instead of podlease.io/inject.
func withMode(mode string, pairs ...string) *corev1.Pod {
	p := withPorts(pod(pairs...))
	delete(p.Annotations, annotations.Inject)
	p.Annotations[annotations.Mode] = mode
	return p
}

// withPorts gives the Pod two ports for clients, and others that the mode server must not forward.
func withPorts(p *corev1.Pod) *corev1.Pod {
	p.Spec.Containers[0].Ports = []corev1.ContainerPort{
		{Name: "http", ContainerPort: 8080}, {Name: "promotions", ContainerPort: 8081, Protocol: corev1.ProtocolTCP},
		{ContainerPort: 8082}, {Name: "dns", ContainerPort: 53, Protocol: corev1.ProtocolUDP},
		{Name: "http-metrics", ContainerPort: 9090}, {Name: "http-prom", ContainerPort: 9091},
	}
	p.Spec.Containers = append(p.Spec.Containers, corev1.Container{
		Name: "linkerd-proxy", Ports: []corev1.ContainerPort{{Name: "linkerd-admin", ContainerPort: 4191}},
	})
	return p
}

func TestAModeActsLikeItsAnnotations(t *testing.T) {
	scheduled := podplan.Request{Namespace: "shop", CronJob: "report", ScheduledAt: "2026-01-31T12:00:00Z"}
	for name, c := range map[string]struct {
		pod  *corev1.Pod
		like []string
	}{
		"worker": {withMode("worker"), []string{"on-loss", "exec"}},
		"server": {withMode("server"), []string{"on-loss", "exec", "forward", "http,promotions"}},
		"ask":    {withMode("ask"), []string{"readiness", "none", "on-ineligible", "wait"}},
		"cron":   {withMode("cron"), []string{"on-loss", "exec", "run-id", "schedule"}},

		"own on-loss":   {withMode("server", "on-loss", "none"), []string{"on-loss", "none", "forward", "http,promotions"}},
		"own forward":   {withMode("server", "forward", "http-prom"), []string{"on-loss", "exec", "forward", "http-prom"}},
		"own readiness": {withMode("ask", "readiness", "gate"), []string{"readiness", "gate", "on-ineligible", "wait"}},
		"a setting that needs the mode's": {
			withMode("worker", "stop-signal", "QUIT"), []string{"on-loss", "exec", "stop-signal", "QUIT"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			before := maps.Clone(c.pod.Annotations)
			got := injection.Inject(c.pod, scheduled, settings())
			want := injection.Inject(withPorts(pod(c.like...)), scheduled, settings())
			if got.Pod == nil || want.Pod == nil || len(got.Warnings) > 0 {
				t.Fatalf("refusals %v and %v, warnings %q, want none", got.Refusal, want.Refusal, got.Warnings)
			}
			wantSame(t, "the spec", got.Pod.Spec, want.Pod.Spec)
			wantSame(t, "the caller's annotations", c.pod.Annotations, before)
			wantSame(t, "a second call", injection.Inject(got.Pod, scheduled, settings()).Pod, got.Pod)
			for _, key := range []string{annotations.Mode, annotations.Inject, annotations.Status} {
				delete(got.Pod.Annotations, key)
				delete(want.Pod.Annotations, key)
			}
			wantSame(t, "the annotations", got.Pod.Annotations, want.Pod.Annotations)
		})
	}
}

func TestInjectFalseOverridesAMode(t *testing.T) {
	annotated, labelled := withMode("worker"), withMode("wrong")
	annotated.Annotations[annotations.Inject] = "false"
	labelled.Labels = map[string]string{annotations.Inject: "false"}
	for _, p := range []*corev1.Pod{annotated, labelled} {
		if r := injection.Inject(p, request, settings()); r.Pod != nil || r.Refusal != nil || len(r.Warnings) > 0 {
			t.Errorf("%v: got %+v, want nothing", p.Annotations, r)
		}
	}
}

func TestARefusalNamesTheModeThatTheUserWrote(t *testing.T) {
	noPort, onlyMetrics, noCommand, host := withMode("server"), withMode("server"), withMode("worker"), withMode("ask")
	noPort.Spec.Containers[0].Ports = nil
	onlyMetrics.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "metrics", ContainerPort: 9090}}
	noCommand.Spec.Containers[0].Command = nil
	host.Spec.HostNetwork = true
	const modes, at = `"worker", "server", "ask", "cron"`, "podlease: metadata.annotations[podlease.io/mode]: "
	for p, parts := range map[*corev1.Pod][]string{
		withMode("Worker"): {at, `"Worker"`, modes},
		withMode(""):       {at, modes},
		noPort:             {at, `container "app" declares no TCP port`, `the mode "worker"`},
		onlyMetrics:        {at, "metrics does not count"},
		noCommand:          {`podlease.io/mode: "worker" runs the container's command`},
		host:               {`does not work with podlease.io/mode: "ask"`},
		withMode("cron"):   {at, `use a CronJob, or the mode "worker"`},

		withMode("server", "http-port", "28442"): {at, `sets podlease.io/forward: "http,promotions": the forwarder needs`},
	} {
		refused(t, p, parts...)
		if r := injection.Inject(p, request, settings()); r.Refusal != nil && strings.Contains(r.Refusal.Error(), ": [meta") {
			t.Errorf("got several errors, want one: %v", r.Refusal)
		}
	}
}

func TestOnlyTheModeAskStartsOnIneligibleNodes(t *testing.T) {
	const wait = "--on-ineligible=wait"
	for p, want := range map[*corev1.Pod]bool{withMode("ask"): true, pod("readiness", "none"): false} {
		got := injection.Inject(p, podplan.Request{Namespace: "shop"}, settings()).Pod
		if args := podview.Named(got.Spec.InitContainers, podview.ContainerName).Args; slices.Contains(args, wait) != want {
			t.Errorf("with %v, the sidecar has %v", p.Annotations, args)
		}
	}
}
