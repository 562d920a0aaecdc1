package apiserver

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"k8s.io/client-go/transport"
)

// ServiceAccountDir is where the kubelet puts the credentials of a Pod. It also updates them.
const ServiceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// InCluster returns a client that uses the Pod's ServiceAccount. dir has its files token and
// ca.crt.
func InCluster(dir string) (*Client, error) {
	host := os.Getenv("KUBERNETES_SERVICE_HOST")
	port := os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("no API server: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: " +
			"run in a Pod, or set both")
	}
	token := filepath.Join(dir, "token")
	if _, err := os.Stat(token); err != nil {
		return nil, fmt.Errorf("the Pod's ServiceAccount token: %w: set automountServiceAccountToken: true", err)
	}
	return New("https://"+net.JoinHostPort(host, port), &transport.Config{
		BearerTokenFile: token,
		TLS:             transport.TLSConfig{CAFile: AuthorityFile(dir)},
	})
}

// AuthorityFile returns the file with the certificates that sign those of the API server.
func AuthorityFile(dir string) string { return filepath.Join(dir, "ca.crt") }
