package advice

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// MonitorGroup is the API group of the Prometheus Operator.
const MonitorGroup = "monitoring.coreos.com"

// Monitor has the fields of a ServiceMonitor or PodMonitor that say which ports it scrapes, and
// under which job.
type Monitor struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		JobLabel          string               `json:"jobLabel"`
		Selector          metav1.LabelSelector `json:"selector"`
		NamespaceSelector struct {
			Any        bool     `json:"any"`
			MatchNames []string `json:"matchNames"`
		} `json:"namespaceSelector"`
		Endpoints           []scrape `json:"endpoints"`
		PodMetricsEndpoints []scrape `json:"podMetricsEndpoints"`
	} `json:"spec"`
}

// scrape is an endpoint of a monitor. Without a port, it scrapes all ports.
type scrape struct {
	Port        string             `json:"port"`
	PortNumber  int32              `json:"portNumber"`
	TargetPort  intstr.IntOrString `json:"targetPort"`
	Relabelings []relabeling       `json:"relabelings"`
}

type relabeling struct {
	Action       string   `json:"action"`
	SourceLabels []string `json:"sourceLabels"`
}

// monitors finds the monitors that scrape the app's own metrics in a standby too.
func (w Workload) monitors(c Cluster) (out []podplan.Finding) {
	for _, m := range c.Monitors {
		if m.watches(w.Namespace) {
			out = slices.Concat(out, w.podScrapes(m, c), w.serviceScrapes(m, c))
		}
	}
	return out
}

func (m *Monitor) watches(namespace string) bool {
	s := m.Spec.NamespaceSelector
	ownByDefault := len(s.MatchNames) == 0 && cmp.Or(m.Namespace, namespace) == namespace
	return s.Any || slices.Contains(s.MatchNames, namespace) || ownByDefault
}

// podScrapes checks the endpoints of a PodMonitor.
func (w Workload) podScrapes(m *Monitor, c Cluster) (out []podplan.Finding) {
	if !matches(&m.Spec.Selector, c.endpoint(w.Pod, annotations.RoleStandby).Labels) {
		return nil
	}
	scraper := m.Kind + " " + nameFrom(w.Namespace, m)
	cure := "give its endpoint the relabelings [" + w.dropStandbys(c, "sourceLabels") + "]"
	for _, s := range m.Spec.PodMetricsEndpoints {
		if w.filtersStandbys(s, c) {
			continue
		}
		ports := w.scrapedPorts(s, injectedNames(w.Outline), w.discoveredPorts())
		out = append(out, w.forwardedScrapes(scraper, ports, cure)...)
		if !s.relabelingChoosesPort(c) {
			out = append(out, w.refusedScrape(scraper, ports, cure)...)
		}
	}
	return out
}

// serviceScrapes checks the endpoints of a ServiceMonitor.
func (w Workload) serviceScrapes(m *Monitor, c Cluster) (out []podplan.Finding) {
	scraper := m.Kind + " " + nameFrom(w.Namespace, m)
	for _, service := range w.servicesWithStandbys(c) {
		if !matches(&m.Spec.Selector, service.Labels) {
			continue
		}
		cure := "let the monitor select only " + c.metricsService() + "; " + m.keepJob(service)
		names := w.targetPorts(service)
		for _, s := range m.Spec.Endpoints {
			ports := w.scrapedPorts(s, names, slices.Sorted(maps.Values(names)))
			// Prometheus ignores a Pod's new label until the endpoints change. So a relabeling keeps the
			// former holder as the target, and that Pod answers only at a forwarded port.
			if !w.filtersStandbys(s, c) {
				out = append(out, w.forwardedScrapes(scraper, ports, cure)...)
			}
			if !s.relabelingChoosesPort(c) {
				out = append(out, w.refusedScrape(scraper, ports, cure)...)
			}
		}
	}
	return out
}

// keepJob says how the series keep their job when another Service replaces this one. The operator
// names the job after the Service, unless that has the monitor's jobLabel. With a new job, the app's
// own alerts would find no series, and stay silent.
func (m *Monitor) keepJob(old *corev1.Service) string {
	job := cmp.Or(old.Labels[m.Spec.JobLabel], old.Name)
	key := cmp.Or(m.Spec.JobLabel, "metrics")
	return fmt.Sprintf("to keep job=%q for the app's alerts, label that Service %s: %s, and give the monitor jobLabel: %s",
		job, key, job, key)
}

// scrapedPorts returns the Pod's ports that an endpoint scrapes. names resolves its field "port".
func (w Workload) scrapedPorts(s scrape, names portNames, byDefault []int32) []int32 {
	switch {
	case !s.namesPort():
		return byDefault
	case s.Port != "":
		return []int32{names[s.Port]}
	}
	return []int32{cmp.Or(s.PortNumber, s.TargetPort.IntVal, injectedNames(w.Outline)[s.TargetPort.StrVal])}
}

func (s scrape) namesPort() bool {
	return s.Port != "" || s.PortNumber != 0 || s.TargetPort != intstr.IntOrString{}
}

// relabelingChoosesPort recognizes an endpoint like that of a mesh, which selects all Pods and keeps
// only their proxies. It would otherwise bring a note for each worker that has a port.
func (s scrape) relabelingChoosesPort(c Cluster) bool {
	return !s.namesPort() && slices.ContainsFunc(s.Relabelings, func(r relabeling) bool {
		return strings.EqualFold(r.Action, "keep") && !slices.Contains(r.SourceLabels, c.discoveredRole())
	})
}

// filtersStandbys reports whether a relabeling chooses among the workload's Pods by their role.
func (w Workload) filtersStandbys(s scrape, c Cluster) bool {
	return slices.ContainsFunc(s.Relabelings, func(r relabeling) bool {
		filters := strings.EqualFold(r.Action, "keep") || strings.EqualFold(r.Action, "drop")
		forOtherWorkloads := !w.Exec && slices.Contains(r.SourceLabels, discoveredOnLoss())
		return filters && !forOtherWorkloads && slices.Contains(r.SourceLabels, c.discoveredRole())
	})
}
