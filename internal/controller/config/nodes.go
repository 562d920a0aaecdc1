package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/cmdline/settings/nodes"
	"github.com/podlease/podlease/internal/pod/nodelist"
)

// cleanNodes writes the valid lists of nodes in the form that every sidecar reads.
func (c *File) cleanNodes() {
	for name, q := range c.Quorums {
		q.Nodes = cleaned(q.Nodes)
		q.SameAs = cleaned(q.SameAs)
		c.Quorums[name] = q
	}
}

func cleaned(texts []string) (out []string) {
	list, err := nodes.ParseList(texts)
	if err != nil {
		return texts // see Unusable
	}
	for _, node := range list {
		out = append(out, node.Text)
	}
	return out
}

// Unusable returns why no sidecar could start with the named quorum, or nil. The webhook refuses the
// Pods of such a quorum, so that none gets a wrong address or a password in its arguments.
func (c *File) Unusable(name string) error {
	q := c.Quorums[name]
	if _, err := nodes.ParseList(q.Nodes); err != nil {
		return fmt.Errorf("quorums.%s.nodes: %w", name, err)
	}
	if _, err := nodes.ParseList(q.SameAs); err != nil {
		return fmt.Errorf("quorums.%s.sameAs: %w", name, err)
	}
	if len(q.SameAs) > 0 && len(q.SameAs) != len(q.Nodes) {
		return fmt.Errorf("quorums.%s.sameAs: %d addresses cannot name the same servers as %d Redis nodes: "+
			"list each node's former address, or remove the value", name, len(q.SameAs), len(q.Nodes))
	}
	if q.Username != "" && !settings.IsPrintable(q.Username, settings.MaxName) {
		return fmt.Errorf("quorums.%s.username: %q must be %s", name, q.Username, settings.PrintableText(settings.MaxName))
	}
	return nil
}

// checkAnyUsable returns an error if no quorum is usable, because the webhook would then refuse
// every Pod. The controller's rollout stops at that error, and its old replicas keep serving.
func (c *File) checkAnyUsable() (first error) {
	for _, name := range slices.Sorted(maps.Keys(c.Quorums)) {
		err := c.Unusable(name)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return first
}

// NodeLists returns the list of Redis nodes of each usable quorum.
func (c *File) NodeLists() map[string]nodelist.List {
	out := map[string]nodelist.List{}
	for name, q := range c.Quorums {
		if c.Unusable(name) == nil {
			out[name] = nodelist.List{
				Nodes: strings.Join(q.Nodes, ","), SameAs: strings.Join(q.SameAs, ","), KeyPrefix: q.KeyPrefix,
			}
		}
	}
	return out
}
