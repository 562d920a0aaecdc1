package injection

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// bypassMesh excludes the sidecar's read-only port from the redirect to a proxy that starts after
// the sidecar. The mesh's webhook has already run, so only a CNI plugin still reads the annotation.
// Any other Pod works with its mesh as it is, and its clients or Redis may rely on the mesh's mTLS.
func (i *injector) bypassMesh() {
	i.redirect = redirectOf(i.Pod)
	m := i.redirect.mesh
	port := strconv.Itoa(int(i.Set.HTTPPort))
	earlier, _ := podview.ReadStatus(i.Pod.Annotations)
	allowed := m.setup != "" && i.redirect.startsLate && i.Set.Value(annotations.MeshBypass) != annotations.Off
	// In a second call, the exclusion may be that of the first.
	excludedByUser := m.excludes(i.Pod, port) && !earlier.MeshBypass
	i.meshBypass = allowed && !excludedByUser
	if !i.meshBypass {
		return
	}
	arg := m.excludeArg(i.Pod)
	listed := cmp.Or(i.Pod.Annotations[m.excludeKey], *arg, m.ownPorts)
	i.Pod.Annotations = with(i.Pod.Annotations, m.excludeKey, withPort(listed, port))
	*arg = withPort(*arg, port)
	i.Explain("port %s bypasses container %s", port, m.proxy)
}

func withPort(list, port string) string {
	if ports := portsIn(list); !slices.Contains(ports, port) {
		return strings.Join(append(ports, port), ",")
	}
	return list
}

// runsAsProxy reports whether the sidecar takes the user ID of a proxy that ends before it, so that
// it can still renew and release. Excluding the ports of Redis would also take the app's own
// connections out of the mesh.
func (i *injector) runsAsProxy() bool {
	return i.meshBypass && i.redirect.user != 0 && i.settings.SecurityContext.RunAsUser == nil
}

// adaptToMesh changes one of podlease's containers for the Pod's mesh.
func (i *injector) adaptToMesh(c *corev1.Container) {
	if !i.meshBypass && i.redirect.excludes(i.Pod, strconv.Itoa(int(i.Set.HTTPPort))) {
		return // the user has set up the mesh for podlease
	}

	if c.Name == podview.ContainerName && i.runsAsProxy() {
		c.SecurityContext.RunAsUser = new(i.redirect.user)
	}

	// The proxy starts only after the startup probe has passed, and that probe may need the proxy.
	if i.redirect.startsLate {
		c.StartupProbe = nil
		if c.LivenessProbe != nil {
			c.LivenessProbe.InitialDelaySeconds = startSeconds
		}
	}

	if c.Name != podview.ContainerName || i.redirect.proxy != istioProxy {
		return
	}
	// Istio does not resolve a port's name in its proxy, or when it looks for an excluded port.
	for _, p := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
		if p != nil {
			p.HTTPGet.Port = intstr.FromInt32(i.Set.HTTPPort)
		}
	}
	probeThroughIstio(i.Pod, c)
}
