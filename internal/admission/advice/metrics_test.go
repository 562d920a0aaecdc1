package advice_test

import (
	"maps"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func server(more map[string]string) *appsv1.Deployment {
	d := deployment(2, nil, "mode", "server")
	maps.Copy(d.Spec.Template.Annotations, more)
	d.Spec.Template.Labels = map[string]string{"app": "orders"}
	d.Spec.Template.Spec.Containers[0].Ports = []corev1.ContainerPort{
		{Name: "http", ContainerPort: 8080}, {Name: "prom", ContainerPort: 9090},
	}
	return d
}

func TestMetricsOnAForwardedPort(t *testing.T) {
	const scrape, port = "prometheus.io/scrape", "prometheus.io/port"
	for _, value := range []string{"8080", "28442", "http"} {
		expectFinding(t, server(map[string]string{port: value}), recent,
			port, `the forwarded port "http"`, "count them twice", "action: drop, source_labels:", "alerts on")
	}
	expectFinding(t, server(map[string]string{scrape: "true"}), recent, scrape, `the forwarded port "http"`)
	for _, quiet := range []map[string]string{nil, {scrape: "true", port: "9090"}, {scrape: "false", port: "8080"}} {
		expectFinding(t, server(quiet), recent)
	}
}

func TestMetricsPortInAServersServiceNeedsNoRole(t *testing.T) {
	d := server(map[string]string{"prometheus.io/port": "7000"})
	for _, metrics := range []corev1.ServicePort{
		{Name: "metrics", Port: 1}, {Port: 1, TargetPort: intstr.FromString("prom")}, {Port: 9090}, {Port: 7000},
	} {
		c := serviceTo("http")
		s := &c.Services[0].Spec
		s.Ports = append(s.Ports, metrics)
		expectFinding(t, d, c)
		s.Ports = append(s.Ports, corev1.ServicePort{Port: 1883})
		expectFinding(t, d, c, "add podlease.io/role: active to the Service's selector")
	}
}
