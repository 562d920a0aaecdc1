package chart_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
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
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/controller/audits"
	"github.com/podlease/podlease/internal/controller/webhook"
	"github.com/podlease/podlease/internal/controller/webhook/certificates"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/testkit/child"
)

// answerTimeout limits each wait for Prometheus. It is long, because the machine may be busy.
const answerTimeout = 50 * time.Second

// target is a Pod that Prometheus discovers.
type target struct {
	addr, pod, lock, owner string
	phase                  corev1.PodPhase
}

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
	return target{addr: server.Listener.Addr().String(), pod: "controller"}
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
	for _, s := range targets { // with the labels of the discovery and of the Prometheus Operator
		static = append(static, map[string]any{"targets": []string{s.addr}, "labels": map[string]any{
			"namespace": "shop", "pod": s.pod,
			"__meta_kubernetes_pod_controller_kind": s.owner, "__meta_kubernetes_pod_phase": s.phase,
			"__meta_kubernetes_pod_label_" + strings.NewReplacer(".", "_", "/", "_", "-", "_").
				Replace(annotations.LockHash): s.lock,
		}})
	}
	endpoint := sidecarEndpoint(t)
	config, err := yaml.Marshal(map[string]any{
		// A subquery without a step takes evaluation_interval. The dashboard must not depend on that setting.
		"global":     map[string]any{"scrape_interval": "1s", "evaluation_interval": "24h"},
		"rule_files": []string{"rules.yaml"},
		"scrape_configs": []any{map[string]any{
			"job_name": "podlease", "static_configs": static,
			"relabel_configs": endpoint["relabelings"], "metric_relabel_configs": endpoint["metricRelabelings"],
		}},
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

// sidecarEndpoint returns the endpoint of the chart's PodMonitor. Its relabelings have the spelling of
// Prometheus.
func sidecarEndpoint(t *testing.T) map[string]any {
	t.Helper()
	text := strings.NewReplacer("sourceLabels:", "source_labels:", "targetLabel:", "target_label:").
		Replace(string(template(t, "metrics.podMonitor.enabled=true")))
	monitor := objects(t, []byte(text))["PodMonitor/podlease-system/podlease-sidecars"]
	return monitor.Object["spec"].(map[string]any)["podMetricsEndpoints"].([]any)[0].(map[string]any)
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

// query returns the numbers of a query, by the lock, Pod, cause and node of each.
func (s *promServer) query(t *testing.T, query string) map[string]float64 {
	t.Helper()
	var data struct {
		Result []struct {
			Metric struct{ Lock, Pod, Cause, Node string }
			Value  [2]any
		}
	}
	s.get(t, "query?query="+url.QueryEscape(query), &data)
	numbers := map[string]float64{}
	for _, r := range data.Result {
		number, err := strconv.ParseFloat(r.Value[1].(string), 64)
		if err != nil {
			t.Fatal(err)
		}
		numbers[strings.TrimSpace(r.Metric.Lock+" "+r.Metric.Pod+r.Metric.Cause+r.Metric.Node)] = number
	}
	return numbers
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
