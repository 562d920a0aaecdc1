package nodes

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

// perNode is a flag that takes VALUE for all nodes, and NODE=VALUE for one node. It may be
// repeated. Several NODE=VALUE may be separated by commas, so that one variable holds them.
type perNode struct {
	flag   string
	given  []string
	shared string
	own    map[string]string // by the name of the node
}

func (p *perNode) addFlag(f *settings.Flags, flag settings.Flag) {
	p.flag = flag.Name
	flag.Usage += "; HOST:PORT=VALUE sets it for one Redis node, and may be repeated"
	f.Texts(&p.given, flag)
}

// of returns the value for a node, or an empty string.
func (p *perNode) of(node Node) string { return cmp.Or(p.own[node.Name], p.shared) }

// complete assigns the values to the nodes. It warns about values that have no effect.
func (p *perNode) complete(f *settings.Flags, nodes []Node) (warnings []string, err error) {
	p.shared = ""
	p.own = map[string]string{}
	for _, text := range p.given {
		if clean := withoutMarks(text); beginsWithNode(clean, nodes) {
			if err := p.assign(f, clean, nodes); err != nil {
				return nil, err
			}
			continue
		}
		if p.shared != "" && p.shared != text {
			warnings = []string{fmt.Sprintf("--%[1]s is repeated, and its last value counts for all Redis nodes: "+
				"to give a node its own, write --%[1]s %[2]s=VALUE", p.flag, nodes[0].Name)}
		}
		p.shared = text
	}
	return warnings, nil
}

func beginsWithNode(text string, nodes []Node) bool {
	name, _, found := strings.Cut(text, "=")
	_, err := parseNode(name)
	return found && (err == nil || len(named(name, nodes)) > 0)
}

func (p *perNode) assign(f *settings.Flags, pairs string, nodes []Node) error {
	for pair := range strings.SplitSeq(strings.TrimSuffix(pairs, ","), ",") {
		pair = strings.TrimSpace(pair)
		name, value, _ := strings.Cut(pair, "=")
		found := named(name, nodes)
		switch {
		case len(found) == 0 || value == "":
			return f.Reject(p.flag, redact.Address(pair), "NODE=VALUE with a node of --redis, such as "+nodes[0].Name)
		case slices.ContainsFunc(found, func(node Node) bool { return p.own[node.Name] != "" }):
			return f.Reject(p.flag, redact.Address(pair), "one value for each Redis node: this node has two")
		}
		for _, node := range found {
			p.own[node.Name] = value
		}
	}
	return nil
}

// named returns the nodes that have this name, address or host.
func named(name string, nodes []Node) []Node {
	other, _ := parseNode(name) // a wrong address has no endpoint
	return slices.DeleteFunc(slices.Clone(nodes), func(node Node) bool {
		host, _, _ := net.SplitHostPort(node.Endpoint)
		matches := strings.EqualFold(node.Name, name) || strings.EqualFold(host, name) ||
			strings.EqualFold(node.Endpoint, other.Endpoint)
		return name == "" || !matches
	})
}

// isEmpty reports whether the flag was given with an empty value only.
func (p *perNode) isEmpty() bool { return len(p.given) > 0 && p.shared == "" && len(p.own) == 0 }

// reject returns the error for the value of a node.
func (p *perNode) reject(f *settings.Flags, node Node, cause error) error {
	return f.Reject(p.flag, p.of(node), fmt.Sprintf("%s: %v", f.Allowed(p.flag), cause))
}
