package handover

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
)

func TestAHeadStartEndsIfTheNewRevisionDoesNotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{a: confirmedPod("a"), b: confirmedPod("b"), c: confirmedPod("c")}
		w.b.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Name: "new", Controller: new(true)}}
		w.Request = Request{
			Cluster: w, Printf: t.Logf,
			Find: func(context.Context) ([]cluster.Candidate, error) { return w.candidates(), nil },
		}
		began := time.Now()
		w.GiveHeadStart(t.Context(), w.candidates(), cluster.Revisions{w.b.Workload: "new"})
		patches := slices.Compact(w.patches)
		if took := time.Since(began); took != 10*time.Second || !slices.Equal(patches, []string{"b:false"}) {
			t.Errorf("patches %q in %v, want only b resumed for 10s", patches, took)
		}
	})
}
