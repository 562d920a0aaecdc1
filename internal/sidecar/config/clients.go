package config

import (
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/sidecar/podinfo"
)

// ClientsNeedActivePod reports whether the workload's clients have an outage while no Pod is active,
// because of a forwarder or readiness gating. In doubt it reports true, so that an alert fires.
func (c *Config) ClientsNeedActivePod() bool {
	if c.Forward || c.ReadinessGate {
		return true
	}
	if !c.Injected { // a handwritten Pod may have a readiness probe at /leader
		return c.Publish == PublishKubernetes
	}
	pod, known := (&podinfo.Watch{Dir: c.PodinfoDir}).Poll()
	return !known || pod.Annotations[annotations.Readiness] == annotations.ReadinessActive
}
