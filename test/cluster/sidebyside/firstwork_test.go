package sidebyside_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/gomega"
)

var starts = flag.Int("starts", 7, "how often first-work starts each app")

// firstWork reports the time from the apply of one replica to its first work. One start says little,
// because the kubelet acts once a second. So the control and the modes take turns, several times.
func firstWork(t *testing.T, cluster testCluster) {
	NewWithT(t).Expect(*starts).To(BeNumerically(">", 0), "-starts must be at least 1")
	shared := &pair{t: t, ctx: t.Context()}
	var sides []*side
	for _, mode := range []string{"control", "worker", "server"} {
		r := row{name: "first-work", manifest: "first-work.yaml", patches: []string{annotation("mode", mode)}}
		s := newSide(shared, cluster, r, mode != "control")
		s.t, s.Gomega, s.name = t, NewWithT(t), mode
		s.kubectl("create", "namespace", s.namespace)
		s.timeToWork() // a new namespace first needs its service account and Secret
		sides = append(sides, s)
	}
	times := map[*side][]time.Duration{}
	for range *starts {
		for _, s := range sides {
			times[s] = append(times[s], s.timeToWork().Round(10*time.Millisecond))
		}
	}
	for _, s := range sides {
		slices.Sort(times[s])
		t.Logf("%-7s median %s of %v", s.name, seconds(times[s][*starts/2]), times[s])
	}
}

// timeToWork applies the manifest, waits for the first note, and deletes the workload again.
func (s *side) timeToWork() time.Duration {
	manifest, before := s.manifest(), len(s.notes())
	s.wait(rand.N(time.Second)) // the last Pod has gone at a tick of the kubelet
	applied := boottime.Now()
	s.applyText(manifest)
	s.Eventually(func() int { return len(s.notes()) }).WithTimeout(timeout).WithPolling(poll/10).
		Should(BeNumerically(">", before), s.evidence)
	took := s.notes()[before].At - applied
	s.Expect(restarts(s)).To(Equal(noRestart), s.evidence)
	s.kubectl("delete", s.workload.String(), "--cascade=foreground", fmt.Sprint("--timeout=", timeout))
	return took
}
