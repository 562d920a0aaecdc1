package redischeck

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/podlease/podlease/internal/testkit/dnstest"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

func TestOnlyASecondChangeOfTheRunIDProvesSeveralServers(t *testing.T) {
	for name, tc := range map[string]struct {
		runIDs []string
		want   int
	}{
		"the user may not run INFO":          {[]string{"", "", ""}, 1},
		"some replies are missing":           {[]string{"a", "", "a", "", "a"}, 1},
		"the server restarts":                {[]string{"a", "a", "", "b", "b"}, 1},
		"the first server answers again":     {[]string{"a", "a", "b", "a", "a", "b"}, 2},
		"three servers answer in their turn": {[]string{"a", "b", "c"}, 3},
	} {
		if got := countServers(tc.runIDs); got != tc.want {
			t.Errorf("%s: got %d servers for %q, want %d", name, got, tc.runIDs, tc.want)
		}
	}
}

const redisName = "redis.test"

// useOwnDNS replaces the resolver of this process. Call it before any server or link starts, because each
// of their dials reads that variable.
func useOwnDNS(t *testing.T) *dnstest.Server {
	t.Helper()
	dns := dnstest.Start(t, "127.0.0.1:0")
	before := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = before })
	net.DefaultResolver = &net.Resolver{
		PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return dns.Dial(ctx) },
	}
	return dns
}

// behindName gives each server an address of redisName, in a fixed order. The name also has ::1, where
// nothing listens.
func behindName(t *testing.T, dns *dnstest.Server, servers ...*redistest.Server) (address string, links []*link.Link) {
	t.Helper()
	port := "0"
	var ips []string
	for i, server := range servers {
		ips = append(ips, fmt.Sprint("127.0.0.", i+1))
		links = append(links, link.StartAt(t, net.JoinHostPort(ips[i], port), server.Addr()))
		_, port, _ = net.SplitHostPort(links[i].Addr())
	}
	dns.Move(append(ips, "::1")...)
	return net.JoinHostPort(redisName, port), links
}

func TestEachAddressOfANameIsSampled(t *testing.T) {
	need.Program(t, redistest.Program(), "redis-server")
	dns := useOwnDNS(t)
	ca := redistest.NewCA(t)
	a, b := redistest.Start(t, redistest.WithTLS(ca)), redistest.Start(t, redistest.WithTLS(ca))
	trust := ca.ClientConfig()
	trust.InsecureSkipVerify = true // the certificates are for localhost
	trust.VerifyConnection = func(state tls.ConnectionState) error {
		if state.ServerName != redisName {
			t.Errorf("a connection expects a certificate for %q, want %q", state.ServerName, redisName)
		}
		return nil
	}

	type servers = []*redistest.Server
	for name, tc := range map[string]struct {
		servers      servers
		secondSilent bool
		want         int
	}{
		"two servers":                      {servers: servers{a, b}, want: 2},
		"two addresses of one server":      {servers: servers{a, a}, want: 1},
		"a silent address hides no server": {servers: servers{a, a, b}, secondSilent: true, want: 2},
		"too many addresses":               {servers: slices.Repeat(servers{a}, balancerSamples+3), want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			address, links := behindName(t, dns, tc.servers...)
			if tc.secondSilent {
				links[1].Cut()
			}
			e := examination{cfg: redisnode.Config{
				Address:     "rediss://" + address,
				Credentials: func(context.Context) (user, password string, err error) { return "", "", nil },
				TLS:         func() (*tls.Config, error) { return trust, nil },
			}}
			ids := e.runIDs(t.Context())
			if got := countServers(ids); got != tc.want || slices.Contains(ids, "") {
				t.Errorf("got %d servers for %q, want %d, and an ID from each sample", got, ids, tc.want)
			}
			asked := slices.DeleteFunc(links, func(l *link.Link) bool { return l.Handshakes() == 0 })
			if len(asked) > balancerSamples {
				t.Errorf("%d addresses got a connection, want at most %d", len(asked), balancerSamples)
			}
		})
	}
}
