package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// SharedZone is a zone with several Redis Pods, without which their quorum has no majority.
type SharedZone struct {
	Zone string
	Pods []string
}

// Found says what is wrong.
func (s SharedZone) Found() string {
	return fmt.Sprintf("Redis Pods %s run in the same zone, %s: its loss stops the apps in all zones",
		strings.Join(s.Pods, ", "), s.Zone)
}

// Advice says what to do.
func (SharedZone) Advice() string {
	return "give Redis three zones, and require them in the chart's quorumDefaults.deploy.topologySpreadConstraints"
}

// FindSharedZones returns the shared zones, sorted by quorum and zone. zoneOf has the zone of each
// machine that is in one. A cluster with one zone has none, because its apps fail with that zone anyway.
func FindSharedZones(pods []Pod, zoneOf map[string]string) (shared []SharedZone) {
	zones := slices.Compact(slices.Sorted(maps.Values(zoneOf)))
	if len(zones) < 2 {
		return nil
	}

	byQuorum := map[string][]Pod{}
	for _, p := range pods {
		byQuorum[p.quorum] = append(byQuorum[p.quorum], p)
	}

	for _, quorum := range slices.Sorted(maps.Keys(byQuorum)) {
		byZone := map[string][]string{}
		for _, p := range byQuorum[quorum] {
			if zone := zoneOf[p.Node]; zone != "" {
				byZone[zone] = append(byZone[zone], p.Name)
			}
		}
		for _, zone := range zones {
			inside := byZone[zone]
			majorityRemains := 2*len(inside) < len(byQuorum[quorum])
			if len(inside) > 1 && !majorityRemains {
				shared = append(shared, SharedZone{Zone: zone, Pods: inside})
			}
		}
	}
	return shared
}
