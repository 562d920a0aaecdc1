// Package plainport decides when clients use the port without TLS of the chart's Redis Pods,
// although the configuration names the TLS port. They do so while an update that turns TLS on has
// yet to replace a Pod. Only the API server is asked, so no host on the network can turn TLS off.
package plainport

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/controller/config"
	"github.com/podlease/podlease/internal/pod/redisports"
)

// Chooser asks Live only during such an update.
type Chooser struct {
	// Cached has the Redis Pods of Namespace.
	Cached, Live client.Reader
	Namespace    string
	Quorums      map[string]config.Quorum
}

// ForSidecar returns the plain addresses that a new sidecar must use for a quorum, or nil for the
// configured ones. A sidecar keeps its addresses for life, so it gets no port that the update
// closes.
func (c *Chooser) ForSidecar(ctx context.Context, quorum string) ([]string, error) {
	q := c.Quorums[quorum]
	if !q.Deployed() {
		return nil, nil
	}
	var plain []string
	var lacking []bool
	for _, address := range q.Nodes {
		host, usesTLS := redisports.Host(address)
		if !usesTLS {
			return nil, nil
		}
		lacks, err := c.lacksTLS(ctx, c.Cached, host)
		if err != nil {
			return nil, err
		}
		plain, lacking = append(plain, redisports.PlainAddress(host)), append(lacking, lacks)
	}
	if !slices.Contains(lacking, true) {
		return nil, nil
	}

	set := &appsv1.StatefulSet{}
	key := client.ObjectKey{Namespace: c.Namespace, Name: q.SecretName} // the chart gives both one name
	err := c.Live.Get(ctx, key, set)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read StatefulSet %s for the ports of Redis: %w", key, err)
	}
	if err == nil && !redisports.Declares(&set.Spec.Template.Spec, redisports.Plain) {
		return nil, nil
	}
	return plain, nil
}

// ForController returns the plain address for the controller's next connection to a deployed node,
// or "" for the configured one. The cache alone could still have the Pod that a new one has
// replaced, and that connection would then stay without TLS.
func (c *Chooser) ForController(ctx context.Context, address string) (string, error) {
	host, usesTLS := redisports.Host(address)
	if !usesTLS {
		return "", nil
	}
	for _, reader := range []client.Reader{c.Cached, c.Live} {
		if lacks, err := c.lacksTLS(ctx, reader, host); !lacks {
			return "", err
		}
	}
	return redisports.PlainAddress(host), nil
}

// lacksTLS reports whether the host's Pod exists, and has no TLS port.
func (c *Chooser) lacksTLS(ctx context.Context, reader client.Reader, host string) (bool, error) {
	name, _, _ := strings.Cut(host, ".")
	key := client.ObjectKey{Namespace: c.Namespace, Name: name}
	pod := &corev1.Pod{}
	err := reader.Get(ctx, key, pod)
	if client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("read Pod %s for the ports of Redis: %w", key, err)
	}
	return err == nil && !redisports.Declares(&pod.Spec, redisports.TLS), nil
}
