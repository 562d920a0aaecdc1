package nodes

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"

	"github.com/podlease/podlease/internal/cmdline/settings"
)

// TLS has the settings for rediss:// nodes. Config reads the files each time, so the next
// connection uses a renewed certificate.
type TLS struct {
	caFile, certFile, keyFile, serverName perNode
	files                                 *files
}

func (t *TLS) flags() []*perNode {
	return []*perNode{&t.caFile, &t.certFile, &t.keyFile, &t.serverName}
}

func (t *TLS) addFlags(f *settings.Flags) {
	t.caFile.addFlag(f, settings.Flag{Name: "tls-ca-file",
		Usage:   "certificates of the authorities to trust for rediss:// nodes; each new connection reads the file",
		Default: "the system's", Allowed: "a file that can be read and has certificates in PEM"})
	t.certFile.addFlag(f, settings.Flag{Name: "tls-cert-file",
		Usage:   "the client certificate for rediss:// nodes; each new connection reads the file",
		Allowed: "a file that can be read and has a certificate in PEM, together with --tls-key-file"})
	t.keyFile.addFlag(f, settings.Flag{Name: "tls-key-file",
		Usage:   "the key of --tls-cert-file; each new connection reads the file",
		Allowed: "a file that can be read and has the key of --tls-cert-file in PEM"})
	t.serverName.addFlag(f, settings.Flag{Name: "tls-server-name",
		Usage:   "the name that the Redis nodes' certificates must have",
		Default: "the Redis node's host", Allowed: "a host name"})
}

func (t *TLS) check(f *settings.Flags, nodes []Node) error {
	secure := slices.DeleteFunc(slices.Clone(nodes), func(node Node) bool { return !node.TLS })
	for _, p := range t.flags() {
		plain := slices.IndexFunc(nodes, func(node Node) bool { return !node.TLS && p.own[node.Name] != "" })
		switch {
		case plain >= 0:
			return f.Reject(p.flag, p.of(nodes[plain]), "rediss:// for "+nodes[plain].Name+" in --redis: only that uses TLS")
		case f.Given(p.flag) && len(secure) == 0:
			return f.Reject(p.flag, p.shared, "a rediss:// node in --redis as well: only those use TLS")
		case p.isEmpty():
			return f.Reject(p.flag, "", f.Allowed(p.flag))
		}
	}
	for _, node := range secure {
		if err := t.checkNode(f, node); err != nil {
			return err
		}
	}
	return nil
}

func (t *TLS) checkNode(f *settings.Flags, node Node) error {
	if name := t.serverName.of(node); name != "" && net.ParseIP(name) == nil && !isHostName(name) {
		return f.Reject("tls-server-name", name, f.Allowed("tls-server-name"))
	}
	if _, err := t.loadAuthorities(node); err != nil {
		return t.caFile.reject(f, node, err)
	}
	switch cert, key := t.certFile.of(node), t.keyFile.of(node); {
	case cert == "" && key != "":
		return f.Reject("tls-key-file", key, "--tls-cert-file as well")
	case cert != "" && key == "":
		return f.Reject("tls-cert-file", cert, "--tls-key-file as well")
	}
	if _, err := t.loadCertificates(node); err != nil {
		return t.certFile.reject(f, node, err)
	}
	return nil
}

// Config returns the settings for one connection to a node, or nil if the node does not use TLS.
func (t *TLS) Config(node Node) (*tls.Config, error) {
	if !node.TLS {
		return nil, nil
	}
	roots, err := t.loadAuthorities(node)
	if err != nil {
		return nil, fmt.Errorf("TLS for Redis node %s: %w", node.Name, err)
	}
	certs, err := t.loadCertificates(node)
	if err != nil {
		return nil, fmt.Errorf("TLS for Redis node %s: %w", node.Name, err)
	}
	name := t.serverName.of(node)
	if name == "" {
		name, _, _ = net.SplitHostPort(node.Endpoint) // cannot fail: Complete has parsed it
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: certs, ServerName: name}, nil
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)

func isHostName(s string) bool { return len(s) <= 253 && hostName.MatchString(s) }

var errNoCertificate = errors.New("the file has no certificate in PEM")

// loadAuthorities returns nil without a file, which means the system's authorities.
func (t *TLS) loadAuthorities(node Node) (*x509.CertPool, error) {
	file := t.caFile.of(node)
	if file == "" {
		return nil, nil
	}
	data, err := t.readPEM(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(data) {
		return nil, fmt.Errorf("%s: %w", file, errNoCertificate)
	}
	return pool, nil
}

func (t *TLS) loadCertificates(node Node) ([]tls.Certificate, error) {
	certFile, keyFile := t.certFile.of(node), t.keyFile.of(node)
	if certFile == "" {
		return nil, nil
	}
	certPEM, err := t.readPEM(certFile)
	if err != nil {
		return nil, err
	}
	keyPEM, err := t.readPEM(keyFile)
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("%s with %s: %w", certFile, keyFile, err)
	}
	return []tls.Certificate{cert}, nil
}

// lineEnd matches the end of a line with the indentation of the next one.
var lineEnd = regexp.MustCompile(`[\r\n]\s*`)

func (t *TLS) readPEM(file string) ([]byte, error) {
	text, _, err := t.files.read(file)
	return []byte(lineEnd.ReplaceAllString(text, "\n")), err
}
