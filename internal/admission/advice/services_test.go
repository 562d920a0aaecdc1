package advice_test

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/admission/advice"
)

// shape is a workload with its Services, in YAML. The zero value is a Deployment with one replica, whose
// app has the port http.
type shape struct {
	kind, spec string
	// ports are those of the app, and beside are further containers.
	ports, beside string
	// services have the specs of the Services a, b and so on.
	services []string
}

const (
	tcp      = "ports: [{port: 80, targetPort: 8080}]"
	udp      = "ports: [{port: 8125, protocol: UDP}]"
	both     = "ports: [{name: t, port: 8080}, {name: u, port: 8125, protocol: UDP}]"
	headless = "clusterIP: None, ports: [{port: 8080}]"
	byRole   = "selector: {podlease.io/role: active}, "
	statsd   = "{containerPort: 8125, protocol: UDP}"
	login    = "{name: second, ports: [{name: login, containerPort: 4180}]}"
	toLogin  = "ports: [{port: 80, targetPort: login}]"
	two      = "replicas: 2"
)

func fill[T any](t *testing.T, into *T, format string, args ...any) *T {
	t.Helper()
	if err := yaml.Unmarshal(fmt.Appendf(nil, format, args...), into); err != nil {
		t.Fatal(err)
	}
	return into
}

// workload has the annotations, which lack their prefix.
func (s shape) workload(t *testing.T, keys ...string) advice.Workload {
	t.Helper()
	if len(keys) > 0 {
		keys = append([]string{"app-container: app", "accept: container/second"}, keys...)
	}
	for n := range keys {
		keys[n] = "podlease.io/" + keys[n]
	}
	object := map[string]any{
		"": &appsv1.Deployment{}, "StatefulSet": &appsv1.StatefulSet{}, "DaemonSet": &appsv1.DaemonSet{},
	}[s.kind]
	fill(t, &object, `{metadata: {namespace: shop, name: orders}, spec: {template: {
		metadata: {labels: {app: orders}, annotations: {%s}},
		spec: {containers: [{name: app, command: [/app], ports: [%s]}, %s]}}, %s}}`,
		strings.Join(keys, ", "), cmp.Or(s.ports, "{name: http, containerPort: 8080}"), s.beside, s.spec)
	w, _ := advice.AsWorkload(object)
	return w
}

// refusals returns the findings for which the webhook refuses the write.
func (s shape) refusals(t *testing.T, stored, written advice.Workload) []advice.Finding {
	t.Helper()
	c := advice.Cluster{Write: advice.Write{Stored: stored, Written: written}}
	for n, spec := range s.services {
		service := fill(t, &corev1.Service{}, "{metadata: {namespace: shop, name: %c}, spec: {%s}}", 'a'+n, spec)
		c.Services = append(c.Services, fill(t, service, "spec: {selector: {app: orders}}"))
	}
	return slices.DeleteFunc(advice.CheckOffline(written, c, advice.Apply).Findings,
		func(f advice.Finding) bool { return f.Severity != advice.Refusal })
}

func expectParts(t *testing.T, refusals []advice.Finding, want string) {
	t.Helper()
	var got []string
	for _, f := range refusals {
		got = append(got, cmp.Or(f.Subject, f.Problem))
	}
	if !slices.Equal(got, strings.Fields(want)) {
		t.Errorf("refused for %q, want %q: %q", got, want, refusals)
	}
}

func TestWhichServicesRefuseANewWorker(t *testing.T) {
	const governed = "serviceName: a"
	for name, tc := range map[string]struct {
		shape
		want string
	}{
		"a name that no container declares":   {shape{services: []string{"ports: [{port: 80, targetPort: web}]"}}, ""},
		"a number that no container declares": {shape{services: []string{"ports: [{port: 81}]"}}, "service/a"},

		"only a headless Service": {shape{services: []string{headless}}, "service/a"},
		"a headless Service with an undeclared name": {
			shape{services: []string{"clusterIP: None, ports: [{port: 8080, targetPort: htpp}]"}}, "service/a",
		},
		"a headless Service beside one with an address": {shape{services: []string{headless, byRole + tcp}}, ""},
		"a headless Service beside one for metrics": {
			shape{services: []string{headless, "ports: [{name: metrics, port: 9090}]"}}, "service/a",
		},
		"a headless Service without ports": {shape{services: []string{"clusterIP: None"}}, "service/a"},
		"a headless Service without ports, and only a port for metrics": {
			shape{ports: "{name: metrics, containerPort: 9090}", services: []string{"clusterIP: None"}}, "",
		},
		"a declared port of the governing Service": {
			shape{kind: "StatefulSet", spec: governed, services: []string{headless}}, "service/a",
		},
		"a placeholder in the governing Service": {
			shape{kind: "StatefulSet", spec: governed, services: []string{"clusterIP: None, ports: [{port: 1}]"}}, "",
		},
		"an undeclared port of a governing Service with an address": {
			shape{kind: "StatefulSet", spec: governed, services: []string{"ports: [{port: 1}]"}}, "service/a",
		},

		"a proxy that is the only way in": {shape{beside: login, services: []string{toLogin}}, "service/a"},
		"another container, while clients reach the app too": {
			shape{beside: login, services: []string{toLogin, byRole + tcp}}, "",
		},
		"an exporter": {
			shape{beside: "{name: second, ports: [{name: metrics, containerPort: 8080}]}", ports: "{containerPort: 1}",
				services: []string{tcp}}, "",
		},
		"kube-rbac-proxy with a suffix": {
			shape{beside: "{name: kube-rbac-proxy-http, ports: [{name: login, containerPort: 4180}]}",
				services: []string{toLogin}}, "",
		},
		"a gateway for pushed metrics": {
			shape{ports: "{name: metrics, containerPort: 9091}", services: []string{"ports: [{name: http, port: 9091}]"}},
			"service/a",
		},

		"a UDP port without a Service":   {shape{ports: statsd}, "service/udp.8125"},
		"an SCTP port without a Service": {shape{ports: "{containerPort: 38412, protocol: SCTP}"}, "service/sctp.38412"},
		"a UDP port with only a TCP Service": {
			shape{ports: statsd, services: []string{byRole + "ports: [{port: 8125}]"}}, "service/udp.8125",
		},
		"a UDP port with a right Service": {shape{ports: statsd, services: []string{byRole + udp}}, ""},
		"a UDP port with a host port":     {shape{ports: "{containerPort: 53, hostPort: 53, protocol: UDP}"}, ""},
		"a UDP port for pushed metrics": {
			shape{ports: statsd, services: []string{"ports: [{name: metrics, port: 8125, protocol: UDP}]"}}, "service/a",
		},
	} {
		t.Run(name, func(t *testing.T) {
			worker := tc.workload(t, "mode: worker")
			expectParts(t, tc.refusals(t, advice.Workload{}, worker), tc.want)
			expectParts(t, tc.refusals(t, worker, worker), "")
		})
	}

	gated := shape{ports: statsd}
	expectParts(t, gated.refusals(t, advice.Workload{}, gated.workload(t, "mode: worker", "readiness: active")), "")
}

func TestWhichServicesRefuseTheModeForRunningPods(t *testing.T) {
	for name, tc := range map[string]struct {
		shape
		want string
	}{
		"one replica with TCP":              {shape{services: []string{tcp}}, ""},
		"two replicas with TCP":             {shape{spec: two, services: []string{tcp}}, "service/a"},
		"a StatefulSet with two replicas":   {shape{kind: "StatefulSet", spec: two, services: []string{tcp}}, "service/a"},
		"a DaemonSet that can be a server":  {shape{kind: "DaemonSet", services: []string{tcp}}, "service/a"},
		"UDP, but not the Service with TCP": {shape{services: []string{tcp, udp}}, "service/b"},
		"UDP behind TCP in one Service":     {shape{services: []string{both}}, "service/a"},

		"one replica that only the selector can cure": {shape{kind: "StatefulSet", services: []string{udp}}, ""},
		"a DaemonSet that only the selector can cure": {shape{kind: "DaemonSet", services: []string{udp}}, ""},
		"two such replicas, which can become one first": {
			shape{kind: "StatefulSet", spec: two, services: []string{udp}}, "service/a",
		},
	} {
		t.Run(name, func(t *testing.T) {
			expectParts(t, tc.refusals(t, tc.workload(t), tc.workload(t, "mode: worker")), tc.want)
		})
	}
}

func manyPorts(count int) string {
	var ports []string
	for n := range count {
		ports = append(ports, fmt.Sprintf("{name: p%d, port: %[1]d}", 21000+n))
	}
	return "ports: [" + strings.Join(ports, ", ") + "]"
}

// Helm writes the Service first, so a refusal would leave it without an endpoint.
func TestOnlyANewModeOrStandbyBringsAService(t *testing.T) {
	renamed := shape{ports: "{name: web, containerPort: 8080}", services: []string{"ports: [{port: 80, targetPort: web}]"}}
	stored := shape{}.workload(t, "mode: worker")
	expectParts(t, renamed.refusals(t, stored, renamed.workload(t, "mode: worker")), "")

	gated := shape{}.workload(t, "mode: worker", "readiness: active")
	expectParts(t, renamed.refusals(t, gated, renamed.workload(t, "mode: worker")), "service/a")
	renamed.spec = two
	expectParts(t, renamed.refusals(t, stored, renamed.workload(t, "mode: worker")), "service/a")
}

func TestARefusalFirstOffersWhatKeepsTheClients(t *testing.T) {
	const (
		server   = "unless only Prometheus connects, set podlease.io/mode: server"
		gating   = `use readiness gating: the mode "worker" with podlease.io/readiness: active`
		selector = "add podlease.io/role: active to the Service's selector"
		empties  = selector + ", which empties the Service until a Pod with podlease is active"
		oneFirst = empties + ", so first add the mode to one replica without a standby"
	)
	for name, tc := range map[string]struct {
		shape
		running bool
		want    []string
	}{
		"a server": {shape{services: []string{tcp}}, false, []string{server, selector}},
		"a server without a declared port": {
			shape{ports: " ", services: []string{tcp}}, false,
			[]string{server + ` and podlease.io/forward: "tcp-8080"`, selector},
		},
		"a gateway for pushed metrics": {
			shape{ports: "{name: metrics, containerPort: 9091}", services: []string{"ports: [{name: http, port: 9091}]"}}, false,
			[]string{server + ` and podlease.io/forward: "metrics"`, selector},
		},
		"a proxy": {
			shape{beside: login, services: []string{toLogin}}, false,
			[]string{server + ` and podlease.io/forward: "http,login"`, selector},
		},
		"UDP": {
			shape{services: []string{udp}}, false, []string{gating, selector},
		},
		"UDP with three replicas": {
			shape{spec: "replicas: 3", services: []string{udp}}, false,
			[]string{gating + ", and maxUnavailable: 2", selector},
		},
		"clients whose addresses another Service keeps": {
			shape{services: []string{tcp, byRole + "externalTrafficPolicy: Local, " + tcp}}, false,
			[]string{gating, selector},
		},
		"more ports than a forwarder has": {
			shape{services: []string{manyPorts(17)}}, false, []string{gating, selector},
		},
		"UDP in a StatefulSet": {shape{kind: "StatefulSet", services: []string{udp}}, false, []string{selector}},
		"UDP in a Service that lists unready Pods": {
			shape{services: []string{"publishNotReadyAddresses: true, " + udp}}, false, []string{selector},
		},

		"running servers": {
			shape{spec: two, services: []string{tcp}}, true, []string{server, oneFirst},
		},
		"a running collector": {
			shape{services: []string{udp}}, true,
			[]string{gating + ", and for this apply the strategy Recreate, which stops all Pods first", empties},
		},
		"a running StatefulSet with UDP": {
			shape{kind: "StatefulSet", spec: two, services: []string{udp}}, true, []string{oneFirst},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var stored advice.Workload
			if tc.running {
				stored = tc.workload(t)
			}
			got := tc.refusals(t, stored, tc.workload(t, "mode: worker"))
			if want := strings.Join(tc.want, "; or "); len(got) != 1 || got[0].Remedy() != want {
				t.Errorf("refusals %q, want one with the remedy %q", got, want)
			}
		})
	}
}

func TestTheForwarderForARunningWorkerNamesTheCostOfItsRollout(t *testing.T) {
	one, more := shape{services: []string{tcp}}, shape{spec: two}
	got := one.refusals(t, one.workload(t, "mode: worker"), more.workload(t, "mode: worker"))
	if len(got) != 1 || !strings.Contains(got[0].Remedy(), "clients fail in that rollout") {
		t.Errorf("refusals %q, want a warning, because no new forwarder reaches the old active Pod", got)
	}
}

func TestGatingForRunningPodsIsNotSentToAnotherRefusal(t *testing.T) {
	for service, want := range map[string]string{
		byRole + udp: "^first apply this without podlease.io/readiness.*Recreate",
		udp:          "^use the strategy Recreate for this apply, which stops all Pods first$",
	} {
		s := shape{services: []string{service}}
		got := s.refusals(t, s.workload(t), s.workload(t, "mode: worker", "readiness: active"))
		if len(got) != 1 || !regexp.MustCompile(want).MatchString(got[0].Remedy()) {
			t.Errorf("beside {%s}: refusals %q, want one with the remedy %q", service, got, want)
		}
	}
}

func TestAnUpdateOfOnlyTheForwardedPortsBringsAService(t *testing.T) {
	s := shape{
		spec: two, ports: "{name: http, containerPort: 8080}, {name: admin, containerPort: 8081}",
		services: []string{"ports: [{port: 80, targetPort: admin}]"},
	}
	stored, dropped := s.workload(t, "mode: server"), s.workload(t, "mode: server", "forward: http")
	expectParts(t, s.refusals(t, stored, dropped), "service/a")
	// A rollback also restores other fields, and deletes the Service only afterwards.
	expectParts(t, s.refusals(t, stored, s.workload(t, "mode: server", "forward: http", "ttl: 20s")), "")

	blind := advice.Cluster{Write: advice.Write{Stored: stored, Written: dropped}, ServicesError: errors.New("timeout")}
	isRefusal := func(f advice.Finding) bool { return f.Severity == advice.Refusal }
	if got := advice.CheckOffline(dropped, blind, advice.Apply).Findings; !slices.ContainsFunc(got, isRefusal) {
		t.Errorf("without the Services, the findings are %q, want a refusal", got)
	}
}
