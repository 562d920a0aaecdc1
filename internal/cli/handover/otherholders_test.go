package handover

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/pkg/election"
)

// holderAfter lets all sidecars name another holder after some time.
func (w *world) holderAfter(d time.Duration, holder string) {
	at := time.Now().Add(d)
	w.meanwhile = func() {
		if time.Now().After(at) {
			w.a.Answer.Holder, w.b.Answer.Holder, w.c.Answer.Holder = holder, holder, holder
		}
	}
}

func TestAPauseNamesAHolderThatItDoesNotReach(t *testing.T) {
	share := func(w *world) { w.a.Sidecar.Args = []string{"--cluster-name=west"} }
	for name, tc := range map[string]struct {
		prepare func(*world)
		takes   time.Duration
		says    string
	}{
		"a lock of one namespace needs no wait": {func(*world) {}, 0, "true <nil>"},
		"another cluster takes over": {
			func(w *world) { share(w); w.holderAfter(11*time.Second, "east/shop/a") },
			11500 * time.Millisecond, "east/shop/a holds lock",
		},
		"all clusters are paused": {
			func(w *world) { share(w); w.holderAfter(time.Second, "") }, takeOverTime, "true <nil>",
		},
		"a program outside Kubernetes is the holder": {
			func(w *world) { w.b.Answer.Holder = "host-7" }, 0, "host-7 holds lock",
		},
		"the lease of a deleted Pod expires": {
			func(w *world) { w.b.Answer.Holder = "shop/deleted"; w.holderAfter(5*time.Second, "") },
			5500 * time.Millisecond, "true <nil>",
		},
		"the first list fails": {
			func(w *world) { w.failLists(pollInterval); w.b.Answer.Holder = "host-7" }, pollInterval, "host-7 holds lock",
		},
		"no sidecar answers": {func(w *world) { share(w); w.withoutAnswers() }, 0, "false <nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &world{
					a: newPod("a", election.StatePaused), b: newPod("b", election.StatePaused),
					c: newPod("c", election.StatePaused), meanwhile: func() {},
				}
				w.Cluster = w
				w.Find = func(context.Context) ([]cluster.Candidate, error) { w.meanwhile(); return w.candidates(), nil }
				tc.prepare(w)
				began := time.Now()
				got := fmt.Sprintln(w.WatchOthers(t.Context(), w.candidates()))
				if took := time.Since(began); !strings.Contains(got, tc.says) || took != tc.takes {
					t.Errorf("%q after %v, want %q after %v", got, took, tc.says, tc.takes)
				}
			})
		})
	}
}
