package advice

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// This file finds the Services that undo readiness gating. Without podlease exec, the app also runs in a
// standby, so two apps then get the clients' writes.

// ignoringGating returns the Services with publishNotReadyAddresses that lead clients to the app of a standby.
func (w Workload) ignoringGating(c Cluster) (services []*corev1.Service) {
	if !w.Gated || w.Exec {
		return nil
	}
	for _, l := range w.Links(c) {
		forwarded := l.Route != nil && !l.bypasses()
		if l.Clients && !forwarded && l.Service.Spec.PublishNotReadyAddresses && !c.selectsRole(l.Service) {
			services = append(services, l.Service)
		}
	}
	return slices.Compact(services)
}

const getsClients = "with %s, the app also runs in each standby, and Service %s has publishNotReadyAddresses, " +
	"so the standbys get its clients too"

// clientsOfUnreadyApps finds those of the Services that choose the Pod for a client.
func (w Workload) clientsOfUnreadyApps(c Cluster) (out []podplan.Finding) {
	remedies := []remedy{
		{Text: "remove publishNotReadyAddresses from the Service", Cost: handOverGap},
		{Text: selectRole(c), Cost: handOverGap},
	}
	for _, s := range slices.DeleteFunc(w.ignoringGating(c), isHeadless) {
		out = append(out, ofService(s.Name, false,
			foundWith(remedies, getsClients, w.Setting(annotations.Readiness), s.Name))...)
	}
	return sparingRollbacks(out)
}

// namesOfUnreadyApps finds the headless ones. The Pods may need these names to find each other.
func (w Workload) namesOfUnreadyApps(c Cluster) (out []podplan.Finding) {
	for _, s := range w.ignoringGating(c) {
		if isHeadless(s) {
			out = append(out, about(servicePrefix+s.Name, false,
				found("if not only the Pods themselves use it, give the clients another Service",
					getsClients, w.Setting(annotations.Readiness), s.Name))...)
		}
	}
	return out
}
