package advice

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// The annotations with which a Pod or a Service asks for scrapes. Without a port, Prometheus scrapes
// all ports.
const (
	scrapeKey     = "prometheus.io/scrape"
	scrapePortKey = "prometheus.io/port"
)

// forwardedMetrics finds annotations that ask for a scrape of a forwarded port.
func (w Workload) forwardedMetrics(c Cluster) []podplan.Finding {
	scraper, ports := w.annotatedScrape()
	return w.forwardedScrapes(scraper, ports, w.annotatedCure(c))
}

// refusedMetrics finds annotations that ask for a scrape which fails in each standby.
func (w Workload) refusedMetrics(c Cluster) []podplan.Finding {
	if w.Template.Annotations[scrapeKey] != "true" {
		return nil
	}
	scraper, ports := w.annotatedScrape()
	return w.refusedScrape(scraper, ports, w.annotatedCure(c))
}

// annotatedServices finds the Services whose annotations ask for a scrape of the app in each standby.
func (w Workload) annotatedServices(c Cluster) (out []podplan.Finding) {
	cure := "move its prometheus.io annotations to " + c.metricsService()
	for _, service := range w.servicesWithStandbys(c) {
		if service.Annotations[scrapeKey] != "true" {
			continue
		}
		ports := slices.Sorted(maps.Values(w.targetPorts(service)))
		if port := intstr.Parse(service.Annotations[scrapePortKey]).IntVal; port != 0 {
			ports = []int32{port}
		}
		scraper := "for Service " + service.Name + ", Prometheus"
		out = slices.Concat(out, w.forwardedScrapes(scraper, ports, cure), w.refusedScrape(scraper, ports, cure))
	}
	return out
}

// annotatedScrape returns the ports that the Pod's annotations name, and the subject of a finding.
func (w Workload) annotatedScrape() (scraper string, ports []int32) {
	scrape := w.Template.Annotations[scrapeKey]
	port := w.Template.Annotations[scrapePortKey]
	switch {
	case port != "" && scrape != "false":
		number := cmp.Or(intstr.Parse(port).IntVal, injectedNames(w.Outline)[port])
		return "with " + scrapePortKey + ", Prometheus", []int32{number}
	case scrape == "true":
		return "with " + scrapeKey + ", Prometheus", w.discoveredPorts()
	}
	return "", nil
}

func (w Workload) annotatedCure(c Cluster) string {
	return "check that the scrape job's relabel_configs have " + w.dropStandbys(c, "source_labels")
}

// IsMetricsService reports whether a Service's name says that it serves metrics. Operators call
// their port for metrics https, so only that name shows it.
func (w Workload) IsMetricsService(s *corev1.Service) bool {
	name := strings.TrimSuffix(s.Name, "-service")
	return strings.HasSuffix(name, "-metrics") && name != w.Name
}

// isForMetrics reports whether a Service's port serves metrics, by its name, by the name of its
// target, or by the Pod's annotation.
func (w Workload) isForMetrics(s *corev1.Service, port corev1.ServicePort) bool {
	target := targetOf(w.Outline, s, port)
	named := func(p corev1.ContainerPort) bool {
		return p.ContainerPort == target && podsettings.ServesMetrics(p.Name)
	}
	namedInService := podsettings.ServesMetrics(port.Name) || podsettings.ServesMetrics(port.TargetPort.StrVal)
	annotated := w.Template.Annotations[scrapePortKey] == strconv.Itoa(int(target))
	namedInApp := w.App != nil && slices.ContainsFunc(w.App.Ports, named)
	return namedInService || annotated || namedInApp
}
