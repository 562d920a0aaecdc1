package placement

import (
	"strconv"
	"strings"
	"testing"
)

func TestAZoneIsSharedIfAQuorumCannotLoseIt(t *testing.T) {
	// Each letter is a machine in the zone of that name, and each word is a quorum.
	for name, c := range map[string]struct{ zones, quorums, want string }{
		"each Pod has its own zone":        {"abc", "abc", ""},
		"two of three share a zone":        {"abc", "bab", "b"},
		"the other zone has no Redis Pod":  {"ab", "aaa", "a"},
		"the cluster has one zone":         {"a", "aaa", ""},
		"two machines have no zone":        {"ab", "axx", ""},
		"five tolerate the loss of two":    {"abc", "aabbc", ""},
		"four do not":                      {"abc", "aabc", "a"},
		"a single server cannot be spread": {"abc", "a", ""},
		"each quorum counts for itself":    {"abc", "aab bcc", "ac"},
	} {
		zoneOf := map[string]string{}
		for _, zone := range c.zones {
			zoneOf[string(zone)] = string(zone)
		}
		var pods []Pod
		for quorum := range strings.FieldsSeq(c.quorums) {
			for n, machine := range quorum {
				pods = append(pods, Pod{Name: strconv.Itoa(n), Node: string(machine), quorum: quorum})
			}
		}

		var got strings.Builder
		for _, shared := range FindSharedZones(pods, zoneOf) {
			got.WriteString(shared.Zone)
		}
		if got.String() != c.want {
			t.Errorf("%s: the shared zones are %q, want %q", name, &got, c.want)
		}
	}
}
