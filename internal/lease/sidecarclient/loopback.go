package sidecarclient

import "net"

// IsLoopback reports whether only this machine (in Kubernetes: this Pod) can reach a host. The
// control address must have such a host. It asks no name server, so the only such name is localhost.
func IsLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
