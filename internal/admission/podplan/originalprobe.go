package podplan

import (
	"cmp"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/pod/probe"
)

const (
	// IstioProxy is the name of Istio's container.
	IstioProxy = "istio-proxy"
	// IstioProbes is the proxy's variable with the probes that it runs for the kubelet, as JSON. The
	// keys are paths at its status port.
	IstioProbes = "ISTIO_KUBE_APP_PROBERS"
	// consulOriginalKey is the annotation with the Pod as Consul's webhook has got it, as JSON.
	consulOriginalKey = "consul.hashicorp.com/original-pod"
	// Consul moves HTTP probes to these ports of its proxy: each kind has a hundred.
	consulFirstPort, consulLastPort = 20300, 20599
)

// OriginalProbe returns a probe of the Pod as the user wrote it, before a mesh led it through its proxy.
func OriginalProbe(pod *corev1.Pod, p *corev1.Probe) *corev1.Probe {
	if p == nil || p.HTTPGet == nil {
		return p
	}
	if port, moved := portBeforeConsul(pod, p); moved {
		original := p.DeepCopy()
		original.HTTPGet.Port = port
		return original
	}
	return probeBeforeIstio(pod, p)
}

// JSONVariable returns an empty object if the container lacks the variable.
func JSONVariable(c *corev1.Container, name string) []byte {
	for _, e := range slices.Backward(c.Env) {
		if e.Name == name {
			return []byte(e.Value)
		}
	}
	return []byte("{}")
}

// probeBeforeIstio undoes the rewrite of an HTTP probe. Istio turns HTTP, TCP and gRPC probes into
// requests to its proxy. Through these, the sidecar would mistake the proxy's exit for that of
// the app, and would require a gRPC probe that only ranks the candidates.
func probeBeforeIstio(pod *corev1.Pod, p *corev1.Probe) *corev1.Probe {
	proxy := cmp.Or(podview.Named(pod.Spec.Containers, IstioProxy), podview.Named(pod.Spec.InitContainers, IstioProxy))
	if proxy == nil {
		return p
	}
	var byPath map[string]corev1.ProbeHandler
	if json.Unmarshal(JSONVariable(proxy, IstioProbes), &byPath) != nil {
		return p
	}
	original := *p
	original.ProbeHandler = cmp.Or(byPath[p.HTTPGet.Path], p.ProbeHandler)
	return &original
}

// portBeforeConsul returns the own port of an HTTP probe that Consul has moved. Consul opens its
// port only if the stored Pod still has an HTTP probe there, and so never for a wrapped one.
func portBeforeConsul(pod *corev1.Pod, p *corev1.Probe) (port intstr.IntOrString, moved bool) {
	var original corev1.Pod
	atProxy := consulFirstPort <= p.HTTPGet.Port.IntVal && p.HTTPGet.Port.IntVal <= consulLastPort
	if !atProxy || json.Unmarshal([]byte(pod.Annotations[consulOriginalKey]), &original) != nil {
		return port, false
	}
	name, kind := placeOf(pod, p)
	written := podview.Named(original.Spec.Containers, name)
	if written == nil {
		return port, false
	}
	before := podview.ProbesOf(written)[kind]
	if before == nil || before.HTTPGet == nil {
		return port, false
	}
	return numberIn(written, before.HTTPGet.Port), true
}

// placeOf finds the ordinary container that points to this very probe. Without one, the name is empty.
func placeOf(pod *corev1.Pod, p *corev1.Probe) (container string, kind probe.Kind) {
	for n := range pod.Spec.Containers {
		c := &pod.Spec.Containers[n]
		for kind, candidate := range podview.ProbesOf(c) {
			if candidate == p {
				return c.Name, kind
			}
		}
	}
	return "", ""
}

// numberIn looks a port's name up in the container as the user wrote it. In the injected Pod, the name
// may lead to the forwarder.
func numberIn(c *corev1.Container, port intstr.IntOrString) intstr.IntOrString {
	for _, declared := range c.Ports {
		if port == intstr.FromString(declared.Name) {
			return intstr.FromInt32(declared.ContainerPort)
		}
	}
	return port
}
