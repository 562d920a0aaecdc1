package advice

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/podview"
)

// linkerdServer finds a Pod of Linkerd whose clients arrive at the app's number. Linkerd resolves
// the port name of a Server in the Pod, and podlease cannot see Servers.
func linkerdServer(o podplan.Outline, port NeededPort) []podplan.Finding {
	containers := slices.Concat(o.Pod.Spec.InitContainers, o.Pod.Spec.Containers)
	meshed := podview.Named(containers, "linkerd-proxy") != nil || o.Pod.Annotations["linkerd.io/inject"] == "enabled"
	if !meshed || port.Number != port.Route.App || len(port.Services) == 0 {
		return nil
	}
	return podplan.Found(podplan.PolicyOmitsPort,
		fmt.Sprintf("give port %d a Server with the same authorizations, or use targetPort %q", port.Number, port.Route.Name),
		"a Linkerd Server for the port %q now covers only %d, so the clients of Service %s at %d get the default policy, "+
			"which may admit everyone", port.Route.Name, port.Route.Listen, port.Services[0].Name, port.Number)
}

// consulUpstream finds a proxy of Consul that passes requests to the app's number. It dials
// localhost, where a standby's forwarder does not listen at that number.
func (w Workload) consulUpstream(Cluster) (out []podplan.Finding) {
	const injectKey, portKey = "consul.hashicorp.com/connect-inject", "consul.hashicorp.com/connect-service-port"
	ports := strings.Split(w.Pod.Annotations[portKey], ",")
	for _, r := range w.Routes {
		if w.Pod.Annotations[injectKey] == "true" && slices.Contains(ports, strconv.Itoa(int(r.App))) {
			out = append(out, found(fmt.Sprintf("write %q in %s", r.Name, portKey), "Consul's proxy dials port %d at "+
				"localhost, which bypasses the forwarder, so requests to a standby fail", r.App)...)
		}
	}
	return out
}

func (w Workload) meshes(c Cluster) []podplan.Finding {
	return injection.MeshFindings(w.trial.Pod, c.Services...)
}
