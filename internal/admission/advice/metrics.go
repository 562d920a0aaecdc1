package advice

import (
	"fmt"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// The annotations with which a Pod asks for scrapes. Without a port, Prometheus scrapes all ports.
const (
	scrapeKey     = "prometheus.io/scrape"
	scrapePortKey = "prometheus.io/port"
)

// forwardedMetrics finds forwarded ports that also serve metrics.
func (w Workload) forwardedMetrics(c Cluster) (out []podplan.Finding) {
	scrape := w.Template.Annotations[scrapeKey]
	port := w.Template.Annotations[scrapePortKey]
	if scrape == "false" {
		return nil
	}

	for _, r := range w.Routes {
		key := scrapePortKey
		if port == "" && scrape == "true" {
			key = scrapeKey
		} else if !slices.Contains([]string{r.Name, strconv.Itoa(int(r.App)), strconv.Itoa(int(r.Listen))}, port) {
			continue
		}

		other := fmt.Sprintf("port %d", r.App)
		number := r.Listen
		if r.Sharing.Tried() {
			other = fmt.Sprintf("the Pod with %s: %s", c.roleLabel(), annotations.RoleActive)
			number = r.App
		}
		out = append(out, found(`serve the metrics on a port of their own with the name "metrics", or scrape only `+other,
			"%s names the forwarded port %q, and a scrape of that name or of port %d shows the active Pod's figures "+
				"for all Pods", key, r.Name, number)...)
	}
	return out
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
