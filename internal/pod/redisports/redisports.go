// Package redisports knows the two ports of the chart's Redis Pods.
package redisports

import (
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// The ports that the chart can give its Redis Pods.
const (
	Plain int32 = 6379
	TLS   int32 = 6380
)

// Declares reports whether a Redis Pod, or its template, has the port.
func Declares(pod *corev1.PodSpec, port int32) bool {
	return slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.ContainerPort == port })
	})
}

// Host returns the host of an address at the TLS port. ok is false for any other address.
func Host(address string) (host string, ok bool) {
	endpoint, hasScheme := strings.CutPrefix(address, "rediss://")
	host, hasPort := strings.CutSuffix(endpoint, ":"+strconv.Itoa(int(TLS)))
	return host, hasScheme && hasPort
}

// PlainAddress returns the address of a host's port without TLS.
func PlainAddress(host string) string { return host + ":" + strconv.Itoa(int(Plain)) }
