package fleet_test

import (
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/testkit/dnstest"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

// path leads ten holders by a name and through a proxy to their only server, so each fault of it
// matters. The holders renew at different moments.
type path struct {
	ca      *redistest.CA
	server  *redistest.Server
	proxy   *link.Link
	dns     *dnstest.Server
	port    string
	holders fleet
}

// TestPaths has the faults in which only a new connection helps, so patience must cost nothing.
func TestPaths(t *testing.T) {
	program := build(t, source(t), "podlease-sidecar")
	faults := []struct {
		name       string
		keepsTerms bool
		do         func(*testing.T, *path)
	}{
		{"packets are dropped for 4 s", true, func(t *testing.T, p *path) {
			restore := p.proxy.DropPackets(t)
			time.Sleep(4 * time.Second)
			restore()
		}},
		{"a proxy silences the connection", true, func(_ *testing.T, p *path) { p.proxy.HalfOpen() }},
		{"the name of a frozen server moves after 2 s", true, func(t *testing.T, p *path) { p.move(t, 2*time.Second) }},
		{"the name of a frozen server moves after 15 s", false, func(t *testing.T, p *path) { p.move(t, 15*time.Second) }},
	}
	for i, fault := range faults {
		t.Run(fault.name, func(t *testing.T) {
			t.Parallel()
			p := newPath(t, program, fmt.Sprintf("127.0.53.%d", i+1))
			before := p.holders.awaitHolders(t)
			fault.do(t, p)
			if fault.keepsTerms {
				time.Sleep(timing.DefaultTTL)
				if lost := lostTerms(before, p.holders.terms()); lost > 0 {
					t.Errorf("%d of %d terms lost", lost, len(before))
				}
				return
			}
			took := await(t, "each lock has a holder", 50*time.Millisecond, func() bool {
				terms := p.holders.terms()
				return lostTerms(terms, terms) == 0
			})
			t.Logf("each lock has a holder after %.1f s", took.Seconds())
			const withoutPatience = 5500 * time.Millisecond // an attempt to connect, its back-off, and a renew interval
			if took > withoutPatience {
				t.Errorf("want at most %v", withoutPatience)
			}
		})
	}
}

func newPath(t *testing.T, program sidecartest.Program, nameserver string) *path {
	p := &path{ca: redistest.NewCA(t), dns: dnstest.Start(t, nameserver+":53")}
	p.server = redistest.Start(t, redistest.WithTLS(p.ca))
	p.proxy = link.Start(t, p.server.Addr())
	_, p.port, _ = net.SplitHostPort(p.proxy.Addr())
	withOwnDNS := sidecartest.File(t, fmt.Sprintf(`#!/bin/sh
exec unshare --mount sh -c 'mount --bind %s /etc/resolv.conf && exec "$0" "$@"' %s "$@"
`, sidecartest.File(t, "nameserver "+nameserver+"\n"), program))
	check(t, os.Chmod(withOwnDNS, 0o700))
	for i := range 10 {
		time.Sleep(200 * time.Millisecond)
		name := fmt.Sprintf("app-%d", i)
		sidecar := sidecartest.Program(withOwnDNS).Start(withoutLogs{t}, sidecartest.Options{
			Name: name, Lock: name, Redis: []string{"rediss://redis.test:" + p.port},
			Args: []string{
				"--ttl=" + timing.DefaultTTL.String(), "--tls-ca-file=" + p.ca.File, "--tls-server-name=localhost",
			},
		})
		holder := func() string { return termOf(t, sidecar) }
		noStandby := func() string { return "" }
		p.holders.pairs = append(p.holders.pairs, [2]candidate{holder, noStandby})
	}
	return p
}

// move freezes the server, and later gives its name to a new one.
func (p *path) move(t *testing.T, after time.Duration) {
	link.StartAt(t, "127.0.0.2:"+p.port, redistest.Start(t, redistest.WithTLS(p.ca)).Addr())
	p.server.Freeze()
	time.Sleep(after)
	p.dns.Move("127.0.0.2")
}
