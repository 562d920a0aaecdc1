// Package nodelist decides whether two Pods of one lock exclude each other on their Redis nodes
// (rule 20 in docs/rules.md). The webhook, the reconcilers and the tool share it.
package nodelist

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/internal/base/textfile"
	"github.com/podlease/podlease/internal/cmdline/settings/nodes"
	"github.com/podlease/podlease/internal/lease/naming"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// List says where a sidecar keeps its lease. Each list of addresses is separated by commas.
type List struct {
	// Nodes is empty if the list is unknown.
	Nodes string
	// SameAs names the same servers by other addresses, according to the user. It may be empty.
	SameAs string
	// KeyPrefix is empty for the default.
	KeyPrefix string
}

// Of returns the list of a Pod's sidecar.
func Of(pod *corev1.Pod) List {
	return List{podview.Flag(pod, "redis"), pod.Annotations[annotations.SameAs], podview.Flag(pod, "key-prefix")}
}

// Endpoints returns the host and port of each node that the sidecar reaches by TCP.
func (l List) Endpoints() (endpoints []string) {
	for _, node := range parse(l.Nodes) {
		if node.Network == "tcp" {
			endpoints = append(endpoints, node.Endpoint)
		}
	}
	return endpoints
}

// Conflicts reports whether two candidates with these lists could hold one lock at the same time.
// An unknown list conflicts with none.
func (l List) Conflicts(other List) bool {
	if l.Nodes == "" || other.Nodes == "" {
		return false
	}
	// Two equal values of SameAs prove nothing: a user may have changed the nodes and forgotten it.
	shareNodes := overlap(l.Nodes, other.Nodes) || overlap(l.SameAs, other.Nodes) || overlap(l.Nodes, other.SameAs)
	return !l.HasPrefixOf(other) || !shareNodes
}

// HasPrefixOf reports whether both lists have the same key prefix.
func (l List) HasPrefixOf(other List) bool { return l.prefix() == other.prefix() }

func (l List) prefix() string { return cmp.Or(l.KeyPrefix, naming.KeyPrefix) }

// overlap reports whether the lists differ by at most one added or removed node. Then each majority
// of one list shares a node with each majority of the other.
func overlap(a, b string) bool {
	if a == "" || b == "" || a == b {
		return a == b
	}
	left, right := parse(a), parse(b)
	left, right = unmatched(left, right, func(n nodes.Node) string { return n.Name })
	left, right = unmatched(left, right, withoutTLS)
	return len(left)+len(right) <= 1
}

// parse reads a list of addresses. A stored Pod can have a list that today's sidecar refuses. Its own
// sidecar still contends, so parse then uses the text of each address as the name of its node.
func parse(list string) (out []nodes.Node) {
	if parsed, err := nodes.ParseList([]string{list}); err == nil {
		return parsed
	}
	for text := range strings.SplitSeq(list, ",") {
		out = append(out, nodes.Node{Name: textfile.Decode(text)})
	}
	return out
}

// unmatched removes the pairs of nodes that have the same name.
func unmatched(a, b []nodes.Node, name func(nodes.Node) string) (restA, restB []nodes.Node) {
	for _, node := range a {
		n := slices.IndexFunc(b, func(other nodes.Node) bool { return name(other) == name(node) })
		if n < 0 {
			restA = append(restA, node)
			continue
		}
		b = slices.Delete(b, n, n+1)
	}
	return restA, b
}

// withoutTLS names a server by its usual plain port. The chart's nodes have 6379, and 6380 for TLS.
func withoutTLS(n nodes.Node) string {
	if !n.TLS {
		return n.Name
	}
	return strings.Replace(n.Name+"/", ":6380/", ":6379/", 1)[:len(n.Name)]
}

// longestText lets two lists fit into an event, which has at most 1024 bytes.
const longestText = 300

// String describes the list in a message.
func (l List) String() string {
	text := "[" + plaintext.Escape(redact.Passwords(l.Nodes)) + "]"
	if l.prefix() != naming.KeyPrefix {
		text = fmt.Sprintf("key prefix %q on %s", l.KeyPrefix, text)
	}
	if len(text) > longestText {
		return strings.ToValidUTF8(text[:longestText], "") + "…]"
	}
	return text
}

// Labels returns the labels by which the API server finds the Pods of a lock that have another list.
func Labels(lock string, l List) map[string]string {
	return map[string]string{annotations.LockHash: hash(lock), annotations.NodesHash: hash(l.prefix() + " " + l.Nodes)}
}

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
