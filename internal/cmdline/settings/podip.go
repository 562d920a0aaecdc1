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
		Usage: "the Pod's IP address, at which podlease reaches the app, as the kubelet does",
	}
	f.set.Var(ipAddress{p}, flag.Name, flag.Usage)
	f.describe(flag)
}

// ipAddress is the value of a flag. With pflag's TextVar, the help would show the name of a Go type.
type ipAddress struct{ ip *netip.Addr }

func (a ipAddress) Set(s string) error { return a.ip.UnmarshalText([]byte(s)) }
func (a ipAddress) String() string     { return string(a.ip.AppendTo(nil)) }
func (a ipAddress) Type() string       { return "address" }

// RequirePodIP checks that --pod-ip is an address at which other forwarders can reach this one.
func (f *Flags) RequirePodIP(ip netip.Addr) error {
	unicast := ip.IsGlobalUnicast() || ip.IsLoopback()
	switch {
	case !ip.IsValid():
		return f.Require(PodIPFlag)
	case !unicast, ip.Is4In6(), ip.Zone() != "":
		return f.Reject(PodIPFlag, ip.String(), "the Pod's own address from status.podIP, such as 10.1.2.3 or fd00::3")
	}
	return nil
}
