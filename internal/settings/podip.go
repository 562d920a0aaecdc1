package settings

import (
	"net/netip"
)

// PodIPFlag is the flag for the address at which the kubelet probes the app.
const PodIPFlag = "pod-ip"

// PodIP adds --pod-ip. The address stays zero without the flag.
func (f *Flags) PodIP(p *netip.Addr) {
	flag := Flag{
		Name: PodIPFlag, Allowed: "an IP address",
		Usage: "the Pod's IP address; a check of the app on loopback tries this address first, as the kubelet does",
	}
	f.set.TextVar(p, flag.Name, netip.Addr{}, flag.Usage)
	f.describe(flag)
}
