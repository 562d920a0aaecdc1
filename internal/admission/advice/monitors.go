package advice

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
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

// Monitor has the fields of a ServiceMonitor or PodMonitor that say which ports it scrapes.
type Monitor struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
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
	Relabelings []struct {
		Action       string   `json:"action"`
		SourceLabels []string `json:"sourceLabels"`
	} `json:"relabelings"`
}

// notInLabel matches the characters that Prometheus replaces in the key of a Pod's label.
var notInLabel = regexp.MustCompile(`\W`)

// monitors finds the monitors that scrape the active app through a standby too.
func (w Workload) monitors(c Cluster) (out []podplan.Finding) {
	role := "__meta_kubernetes_pod_label_" + notInLabel.ReplaceAllString(c.roleLabel(), "_")
	for _, m := range c.Monitors {
		for _, r := range w.Routes {
			forwarded := func(port int32) bool { return port == r.Listen || (port == r.App && r.Sharing.Tried()) }
			if m.watches(w.Namespace) && slices.ContainsFunc(w.scrapedInStandby(m, c, role), forwarded) {
				out = append(out, found(
					fmt.Sprintf("give its endpoint the relabelings [{action: keep, sourceLabels: [%s], regex: active}]", role),
					"%s %s scrapes the forwarded port %q, so each standby repeats the active app's metrics, and sums "+
						"count them twice", m.Kind, nameFrom(w.Namespace, m), r.Name)...)
			}
		}
	}
	return out
}

func (m *Monitor) watches(namespace string) bool {
	s := m.Spec.NamespaceSelector
	ownByDefault := len(s.MatchNames) == 0 && cmp.Or(m.Namespace, namespace) == namespace
	return s.Any || slices.Contains(s.MatchNames, namespace) || ownByDefault
}

// scrapedInStandby returns the ports of a standby that a monitor scrapes.
func (w Workload) scrapedInStandby(m *Monitor, c Cluster, role string) (ports []int32) {
	inPod := injectedNames(w.Outline)
	add := func(scrapes []scrape, names portNames) {
		for _, s := range scrapes {
			switch {
			case s.filtersBy(role):
			case s.Port != "":
				ports = append(ports, names[s.Port])
			case s.PortNumber != 0 || s.TargetPort != intstr.IntOrString{}:
				ports = append(ports, cmp.Or(s.PortNumber, s.TargetPort.IntVal, inPod[s.TargetPort.StrVal]))
			default:
				ports = slices.AppendSeq(ports, maps.Values(names))
			}
		}
	}

	if matches(&m.Spec.Selector, c.endpoint(w.Pod, annotations.RoleStandby).Labels) {
		add(m.Spec.PodMetricsEndpoints, inPod)
	}

	for _, s := range w.Services(c) {
		names := portNames{}
		for _, p := range s.Spec.Ports { // Prometheus dials the target, also of a headless Service
			names[p.Name] = targetOf(w.Outline, &corev1.Service{}, p)
		}
		if s.Spec.Selector[c.roleLabel()] == "" && matches(&m.Spec.Selector, s.Labels) {
			add(m.Spec.Endpoints, names)
		}
	}
	return ports
}

func (s scrape) filtersBy(label string) bool {
	for _, r := range s.Relabelings {
		if slices.Contains(r.SourceLabels, label) && slices.Contains([]string{"keep", "drop"}, strings.ToLower(r.Action)) {
			return true
		}
	}
	return false
}
