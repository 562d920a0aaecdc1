package podview

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/pod/probe"
)

// HeaderFlag is a flag of podlease exec probe.
const HeaderFlag = "--header="

// ReadinessOf describes the readiness probe of a container.
func ReadinessOf(c *corev1.Container) probe.Spec { return SpecOf(c, c.ReadinessProbe) }

// WrapperSeconds is added to the timeout of a wrapped probe, so that the start of podlease exec probe
// takes no time from the app.
const WrapperSeconds = 1

// TimeoutFlag returns the flag of podlease exec probe with the app's own timeout.
func TimeoutFlag(seconds int32) string { return "--timeout=" + strconv.Itoa(int(seconds)) + "s" }

// SpecOf describes a probe of the container, which may be nil. The result is the same for a
// wrapped probe.
func SpecOf(c *corev1.Container, p *corev1.Probe) probe.Spec {
	s := probe.Spec{StartupSeconds: StartupSeconds(c)}
	if p != nil {
		s.URL, s.Headers = TargetOf(c, p.ProbeHandler)
		s.InitialDelaySeconds = p.InitialDelaySeconds
		s.PeriodSeconds = p.PeriodSeconds
		s.TimeoutSeconds = p.TimeoutSeconds
		s.SuccessThreshold = p.SuccessThreshold
		s.FailureThreshold = p.FailureThreshold
		unwrappedTimeout := p.TimeoutSeconds - WrapperSeconds
		if IsWrapped(p.ProbeHandler) && slices.Contains(p.Exec.Command, TimeoutFlag(unwrappedTimeout)) {
			s.TimeoutSeconds = unwrappedTimeout
		}
	}
	if s.TimeoutSeconds == 1 { // the default, which a wrapped probe always spells out
		s.TimeoutSeconds = 0
	}
	return s
}

// StartupSeconds returns how long the container's probes allow the app to start.
func StartupSeconds(c *corev1.Container) int32 {
	var seconds int64
	if l := c.LivenessProbe; l != nil {
		seconds = int64(l.InitialDelaySeconds)
	}
	if s := c.StartupProbe; s != nil {
		seconds += int64(s.InitialDelaySeconds) + int64(cmp.Or(s.PeriodSeconds, 10))*int64(cmp.Or(s.FailureThreshold, 3))
	}
	return int32(min(seconds, 24*60*60)) // podlease exec probe accepts at most a day
}

// TargetOf returns what a probe checks, on loopback. The address is empty if the probe runs a
// command, names a host, or is invalid.
func TargetOf(c *corev1.Container, h corev1.ProbeHandler) (address string, headers []string) {
	switch {
	case IsWrapped(h) && !slices.Contains(h.Exec.Command, "--"):
		for _, arg := range h.Exec.Command {
			if header, ok := strings.CutPrefix(arg, HeaderFlag); ok {
				headers = append(headers, unescape(header))
			}
			address = unescape(arg) // the last one
		}
	case h.HTTPGet != nil && h.HTTPGet.Host == "":
		address = httpAddress(c, h.HTTPGet)
		for _, header := range h.HTTPGet.HTTPHeaders {
			headers = append(headers, header.Name+": "+header.Value)
		}
	case h.TCPSocket != nil && h.TCPSocket.Host == "":
		address = onLoopback(url.URL{Scheme: "tcp"}, portOf(c, h.TCPSocket.Port))
	case h.GRPC != nil:
		address = grpcAddress(h.GRPC)
	}
	if _, err := probe.ParseLocal(address, headers); err != nil {
		return "", nil
	}
	return address, headers
}

// httpAddress reads the path as the kubelet does: as a URL if possible, and else literally.
func httpAddress(c *corev1.Container, get *corev1.HTTPGetAction) string {
	u := url.URL{Scheme: "http", Path: get.Path}
	if parsed, err := url.Parse(get.Path); err == nil {
		u.Path = cmp.Or(parsed.Path, "/")
		u.RawPath = parsed.RawPath
		u.RawQuery = parsed.RawQuery
	}
	switch {
	case get.Scheme == corev1.URISchemeHTTPS:
		u.Scheme = "https"
	case get.Protocol != nil && *get.Protocol == corev1.HTTPProtocolHTTP2:
		u.Scheme = "h2c"
	}
	return onLoopback(u, portOf(c, get.Port))
}

func grpcAddress(action *corev1.GRPCAction) string {
	u := url.URL{Scheme: "grpc"}
	if action.Mode != nil && *action.Mode == corev1.GRPCProbeModeTLS {
		u.Scheme = "grpcs"
	}
	if action.Service != nil && *action.Service != "" {
		u.Path = "/" + *action.Service
	}
	return onLoopback(u, strconv.Itoa(int(action.Port)))
}

func onLoopback(u url.URL, port string) string {
	if port == "" {
		return ""
	}
	u.Host = net.JoinHostPort("127.0.0.1", port)
	return u.String()
}

// portOf finds a probe's port as the kubelet does, by number or by name. It returns an empty string
// if the container has no such port.
func portOf(c *corev1.Container, port intstr.IntOrString) string {
	if port.Type == intstr.Int {
		return strconv.Itoa(int(port.IntVal))
	}
	for _, p := range c.Ports {
		if p.Name == port.StrVal {
			return strconv.Itoa(int(p.ContainerPort))
		}
	}
	if n, err := strconv.ParseUint(port.StrVal, 10, 16); err == nil {
		return strconv.FormatUint(n, 10)
	}
	return ""
}

// IsWrapped reports whether a probe runs under podlease exec probe.
func IsWrapped(h corev1.ProbeHandler) bool {
	return h.Exec != nil && len(h.Exec.Command) > 1 && h.Exec.Command[0] == ToolPath && h.Exec.Command[1] == "exec"
}

func unescape(s string) string { return strings.ReplaceAll(s, "$$", "$") }
