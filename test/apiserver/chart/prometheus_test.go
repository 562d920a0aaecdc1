package chart_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/controller/audits"
	"github.com/podlease/podlease/internal/controller/webhook"
	"github.com/podlease/podlease/internal/controller/webhook/certificates"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

// answerTimeout limits each wait for Prometheus. It is long, because the machine may be busy.
const answerTimeout = 50 * time.Second

// The dashboard and the alerts must work on what the programs really export.
func TestDashboardAndAlertsOnRealMetrics(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t, 3)
	program := sidecartest.Build(t)
	targets := []target{controllerMetrics(t)}
	for _, s := range []struct{ pod, lock, prefix string }{
		{"a", "shop/orders", "podlease:"},
		{"b", "shop/orders", "podlease:"},
		{"c", "shop/twice", "one:"}, // the planted mistake: two keys for the same lock
		{"d", "shop/twice", "two:"},
	} {
		sidecar := program.Start(t, sidecartest.Options{
			Name: s.pod, Lock: s.lock, Redis: redistest.URLs(nodes),
			Args: []string{"--ttl=3s", "--key-prefix=" + s.prefix},
		})
		targets = append(targets, target{sidecar.Addr, s.pod})
	}
	server := startPrometheus(t, targets)

	queries := dashboardQueries(t)
	const ends = "Ends of terms by cause A"
	for name, query := range queries {
		if name != ends {
			server.eventuallyHasData(t, query)
		}
	}
	server.eventuallyFires(t, "PodleaseTwoActive shop/twice")
	nodes[0].Kill()
	nodes[1].Kill()
	server.eventuallyHasData(t, queries[ends])
	server.eventuallyFires(t,
		"PodleaseNobodyActive shop/orders", "PodleaseNobodyActive shop/twice",
		"PodleaseNodeDown "+nodes[0].Addr(), "PodleaseNodeDown "+nodes[1].Addr(),
		"PodleaseQuorumLost a", "PodleaseQuorumLost b", "PodleaseQuorumLost c", "PodleaseQuorumLost d",
	)
	server.eventuallyHasData(t, queries["Time without an active Pod A"]+" > 0")
}

// target is a program that Prometheus scrapes.
type target struct{ addr, pod string }

// controllerMetrics serves the metrics of the controller's parts. Each scrape admits a Pod first.
func controllerMetrics(t *testing.T) target {
	t.Helper()
	registry := prometheus.NewRegistry()
	hook := &webhook.Pods{Metrics: webhook.NewMetrics(registry), Log: logr.Discard()}
	keeper := &certificates.Renewer{
		Client:    fake.NewClientBuilder().WithScheme(clientgoscheme.Scheme).Build(),
		Secret:    types.NamespacedName{Namespace: namespace, Name: "podlease-webhook"},
		Names:     []string{"podlease-webhook.podlease-system.svc"},
		Lifetimes: certificates.DefaultLifetimes, Log: logr.Discard(),
	}
	keeper.Register(registry)
	(&audits.MissingSidecars{}).Register(registry)
	(&audits.NodeLists{}).Register(registry)
	go func() { _ = keeper.Start(t.Context()) }()
	pod := admission.Request{AdmissionRequest: admissionv1.AdmissionRequest{
		Operation: admissionv1.Create, Object: runtime.RawExtension{Raw: []byte("{}")},
	}}
	metrics := promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hook.Handle(r.Context(), pod)
		metrics.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return target{server.Listener.Addr().String(), "controller"}
}

// promServer is a running Prometheus.
type promServer struct {
	addr    string
	process *child.Process
}

// startPrometheus starts Prometheus with the chart's alerts, which here fire without delay.
func startPrometheus(t *testing.T, targets []target) *promServer {
	t.Helper()
	dir := t.TempDir()
	rules := alerts(t)
	for _, r := range rules {
		delete(r, "for")
	}
	putRules(t, filepath.Join(dir, "rules.yaml"), "1s", rules)
	var static []any
	for _, s := range targets { // with the labels that a PodMonitor adds
		static = append(static, map[string]any{
			"targets": []string{s.addr}, "labels": map[string]string{"namespace": "shop", "pod": s.pod},
		})
	}
	config, err := yaml.Marshal(map[string]any{
		// A subquery without a step takes evaluation_interval. The dashboard must not depend on that setting.
		"global":         map[string]any{"scrape_interval": "1s", "evaluation_interval": "24h"},
		"rule_files":     []string{"rules.yaml"},
		"scrape_configs": []any{map[string]any{"job_name": "podlease", "static_configs": static}},
	})
	if err != nil {
		t.Fatal(err)
	}
	put(t, filepath.Join(dir, "prometheus.yaml"), string(config))
	port, err := child.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	s := &promServer{addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(port))}
	s.process, err = child.Start(exec.CommandContext(context.Background(), program(t, "prometheus"),
		"--config.file="+filepath.Join(dir, "prometheus.yaml"), "--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address="+s.addr, "--log.level=warn"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.process.Kill() })
	return s
}

// get reads the data of an answer of the API. It returns false while Prometheus does not answer.
func (s *promServer) get(t *testing.T, path string, data any) bool {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.addr+"/api/v1/"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return false // it answers in plain text until it has started
	}
	if answer.Error != "" {
		t.Fatalf("Prometheus refuses %s: %s", path, answer.Error)
	}
	return true
}

// eventually waits until check returns no error.
func (s *promServer) eventually(t *testing.T, check func() error) {
	t.Helper()
	for end := time.Now().Add(answerTimeout); ; time.Sleep(100 * time.Millisecond) { // limits the rate of requests
		err := check()
		if err == nil {
			return
		}
		if state := s.process.Ended(); state != nil || time.Now().After(end) {
			t.Fatalf("after at most %v: %v (Prometheus ended: %v)\n%s", answerTimeout, err, state, s.process.Output())
		}
	}
}

// eventuallyHasData waits until a query returns at least one number.
func (s *promServer) eventuallyHasData(t *testing.T, query string) {
	t.Helper()
	s.eventually(t, func() error {
		var data struct {
			Result []struct{ Value [2]any }
		}
		s.get(t, "query?query="+url.QueryEscape(query), &data)
		for _, r := range data.Result {
			if fmt.Sprint(r.Value[1]) != "NaN" {
				return nil
			}
		}
		return fmt.Errorf("no data for %s", query)
	})
}

// eventuallyFires waits until exactly these alerts fire. Each is a name, and the lock, node or Pod.
func (s *promServer) eventuallyFires(t *testing.T, want ...string) {
	t.Helper()
	slices.Sort(want)
	s.eventually(t, func() error {
		var data struct {
			Alerts []struct{ Labels map[string]string }
		}
		s.get(t, "alerts", &data)
		var got []string
		for _, a := range data.Alerts {
			got = append(got, a.Labels["alertname"]+" "+a.Labels["lock"]+a.Labels["node"]+a.Labels["pod"])
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("these alerts fire: %q, want %q", got, want)
		}
		return nil
	})
}

// dashboardQueries returns the queries of the dashboard by panel, with values for Grafana's
// variables.
func dashboardQueries(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(chart, "dashboard.json"))
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ RefID, Expr string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$lock", ".*", "$__interval", "1s", "$__rate_interval", "10s",
		"$__range_s", "60", "$__range", "60s")
	queries := map[string]string{}
	for _, p := range dashboard.Panels {
		for _, q := range p.Targets {
			queries[p.Title+" "+q.RefID] = variables.Replace(q.Expr)
		}
	}
	if len(queries) < 7 {
		t.Errorf("found %d queries, want at least 7", len(queries))
	}
	return queries
}
