package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	outboundPort = "15001"
	inboundPort  = "15006"
	probePort    = "15020"
	// directFrom is the source address from which the proxy reaches the app.
	directFrom = "127.0.0.6"
	// identity stands for a client's certificate: a strict proxy passes only requests that begin so.
	identity = "GET /meshed "
	timeout  = 5 * time.Second
)

func proxy(ctx context.Context, strict bool) error {
	toApp, required := &net.Dialer{Timeout: timeout, LocalAddr: &net.TCPAddr{IP: net.ParseIP(directFrom)}}, ""
	if strict {
		required = identity
	}
	failed := make(chan error, 3)
	go func() { failed <- serve(ctx, outboundPort, &net.Dialer{Timeout: timeout}, "") }()
	go func() { failed <- serve(ctx, inboundPort, toApp, required) }()
	go func() { failed <- serveProbes(toApp) }()
	return <-failed
}

func serve(ctx context.Context, port string, dialer *net.Dialer, required string) error {
	listener, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.MustParseAddrPort("0.0.0.0:"+port)))
	if err != nil {
		return err
	}
	for {
		client, err := listener.AcceptTCP()
		if err != nil {
			return err
		}
		go pass(ctx, client, dialer, required)
	}
}

// pass connects a client whose first bytes are the required ones to the address that it has dialed.
func pass(ctx context.Context, client *net.TCPConn, dialer *net.Dialer, required string) {
	defer client.Close()
	target, err := originalDestination(client)
	request := bufio.NewReader(client)
	if first, _ := request.Peek(len(required)); err != nil || string(first) != required {
		return
	}
	server, err := dialer.DialContext(ctx, "tcp", target.String())
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, request)
	}()
	_, _ = io.Copy(client, server)
}

func originalDestination(c *net.TCPConn) (netip.AddrPort, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return netip.AddrPort{}, err
	}
	var option *unix.IPv6Mreq // has the size of a sockaddr_in
	closed := raw.Control(func(fd uintptr) {
		option, err = unix.GetsockoptIPv6Mreq(int(fd), unix.SOL_IP, unix.SO_ORIGINAL_DST)
	})
	if err := errors.Join(closed, err); err != nil {
		return netip.AddrPort{}, err
	}
	address := option.Multiaddr
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte(address[4:8])), binary.BigEndian.Uint16(address[2:4])), nil
}

// serveProbes sends each rewritten probe to its original port and path.
func serveProbes(toApp *net.Dialer) error {
	var probes map[string]struct {
		HTTPGet struct {
			Path string      `json:"path"`
			Port json.Number `json:"port"`
		} `json:"httpGet"`
	}
	if err := json.Unmarshal([]byte(os.Getenv("ISTIO_KUBE_APP_PROBERS")), &probes); err != nil {
		return err
	}
	server := &http.Server{Addr: ":" + probePort, ReadHeaderTimeout: timeout, Handler: &httputil.ReverseProxy{
		Transport: &http.Transport{DialContext: toApp.DialContext, DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			get := probes[r.In.URL.Path].HTTPGet
			r.Out.URL = &url.URL{Scheme: "http", Host: net.JoinHostPort(os.Getenv("POD_IP"), get.Port.String()), Path: get.Path}
		},
	}}
	return server.ListenAndServe()
}
