package injection

import (
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/cmdline/settings/nodes"
)

// secretFile is a key of a quorum's Secret, with the flag that gets its path. The key counts for
// all nodes. HOST.key and HOST_PORT.key count for one node. The controller or the user writes the
// Secret, and the sidecar reads its files.
type secretFile struct{ key, flag string }

const authorityKey = "ca.crt"

var secretFlags = []secretFile{
	{"username", "username-file"},
	{"password", "password-file"},
	{authorityKey, "tls-ca-file"},
	{"tls.crt", "tls-cert-file"},
	{"tls.key", "tls-key-file"},
}

// maxNodeKeys bounds the keys of one kind, because the controller caches the keys of Secrets that
// users create.
const maxNodeKeys = 32

// SecretKeys returns the keys of a quorum's Secret that podlease uses.
func SecretKeys(data map[string][]byte) []string {
	var out []string
	keys := slices.Sorted(maps.Keys(data))
	for _, f := range secretFlags {
		if _, ok := data[f.key]; ok {
			out = append(out, f.key)
		}
		own := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !strings.HasSuffix(key, "."+f.key) })
		out = append(out, own[:min(len(own), maxNodeKeys)]...)
	}
	return out
}

// WithPlainNodes returns the settings for addresses without TLS. A sidecar refuses to start with an
// authority that no address uses.
func (q QuorumSettings) WithPlainNodes(addresses []string) QuorumSettings {
	q.Nodes = addresses
	q.SecretKeys = slices.DeleteFunc(slices.Clone(q.SecretKeys), func(key string) bool { return key == authorityKey })
	return q
}

// secretArgs returns the sidecar's flags for the quorum's Secret, and the keys that no flag uses.
func (q QuorumSettings) secretArgs() (args, unused []string) {
	unused = slices.Clone(q.SecretKeys)
	use := func(f secretFile, node, key string) {
		args = append(args, "--"+f.flag+"="+node+secretPath+"/"+key)
		unused = slices.DeleteFunc(unused, func(other string) bool { return other == key })
	}
	list, _ := nodes.ParseList(q.Nodes) // the controller does not start with a wrong list
	for _, f := range secretFlags {
		if slices.Contains(q.SecretKeys, f.key) {
			use(f, "", f.key)
		}
		for _, node := range list {
			if key := q.keyOf(node, f); key != "" {
				use(f, node.Name+"=", key)
			}
		}
	}
	return args, unused
}

// keyOf returns the key with a node's own file, or an empty string.
func (q QuorumSettings) keyOf(node nodes.Node, f secretFile) string {
	host, port, err := net.SplitHostPort(node.Endpoint)
	if err != nil {
		return "" // a socket
	}
	for _, name := range []string{host + ":" + port, host} {
		want := strings.ReplaceAll(name, ":", "_") + "." + f.key // a key cannot have a colon
		if i := slices.IndexFunc(q.SecretKeys, func(key string) bool { return strings.EqualFold(key, want) }); i >= 0 {
			return q.SecretKeys[i]
		}
	}
	return ""
}

// credentialArgs returns the flags for the quorum's Secret, and warns about a misspelled node.
func (i *injector) credentialArgs() []string {
	args, unused := i.settings.Quorums[i.Set.Quorum].secretArgs()
	if len(unused) > 0 {
		i.Warn("no Redis node of quorum %q uses the key %s of its Secret: "+
			"begin the key with the HOST or HOST_PORT of a node", i.Set.Quorum, unused[0])
	}
	return args
}

func (i *injector) hasSecret() bool { return len(i.settings.Quorums[i.Set.Quorum].SecretKeys) > 0 }
