// Package probe runs the kubelet's probes from inside the container.
package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
)

// userAgent begins like the kubelet's, because apps recognise probes by it.
const userAgent = "kube-probe/podlease"

// Target is what a probe checks.
type Target struct {
	url     *url.URL
	headers []header
}

// header is one header of an HTTP request.
type header struct{ name, value string }

// ErrTarget is in the error for an invalid target.
var ErrTarget = errors.New("want http:// or https:// with a host, tcp://host:port, or grpc://host:port[/service]")

// ErrHeader is in the error for an invalid header.
var ErrHeader = errors.New(`want "Name: value", for http:// and https:// only`)

// Parse reads a target, and the headers for HTTP. Each header is "Name: value".
func Parse(target string, headers []string) (Target, error) {
	u, err := url.Parse(target)
	if err != nil || u.Host == "" || u.User != nil {
		return Target{}, fmt.Errorf("%q: %w", target, ErrTarget)
	}
	t := Target{url: u}
	switch u.Scheme {
	case "http", "https":
		t.headers, err = parseHeaders(headers)
		return t, err
	case "tcp", "grpc":
		if !isHostPort(u) || (u.Scheme == "tcp" && u.Path != "") {
			return Target{}, fmt.Errorf("%q: %w", target, ErrTarget)
		}
		if len(headers) > 0 {
			return Target{}, fmt.Errorf("%q: %w", headers[0], ErrHeader)
		}
		return t, nil
	}
	return Target{}, fmt.Errorf("%q: %w", target, ErrTarget)
}

func isHostPort(u *url.URL) bool {
	return u.Hostname() != "" && u.Port() != "" && u.RawQuery == "" && u.Fragment == ""
}

func parseHeaders(given []string) ([]header, error) {
	var out []header
	for _, h := range given {
		name, value, found := strings.Cut(h, ":")
		if !found || strings.TrimSpace(name) == "" {
			return nil, fmt.Errorf("%q: %w", h, ErrHeader)
		}
		out = append(out, header{strings.TrimSpace(name), strings.TrimSpace(value)})
	}
	return out, nil
}

// Check probes the target once. Nil means success.
func (t Target) Check(ctx context.Context) error {
	switch t.url.Scheme {
	case "tcp":
		return checkTCP(ctx, t.url.Host)
	case "grpc":
		return checkGRPC(ctx, t.url.Host, strings.TrimPrefix(t.url.Path, "/"))
	}
	return t.checkHTTP(ctx)
}

// checkTCP succeeds if it can connect.
func checkTCP(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}
