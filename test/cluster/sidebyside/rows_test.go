// Package sidebyside_test runs the same manifest with and without podlease on a real cluster. It
// compares what clients got and what workers wrote during an event. Run it with hack/side-by-side.
//
// Each file rows_TOPIC_test.go adds rows to the table. charts_test.go has longer rows, in which
// a Helm chart passes through several events.
package sidebyside_test

import (
	"context"
	"flag"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"

	. "github.com/onsi/gomega"
)

var (
	releaseName = flag.String("release", "", "test this release instead of the working tree")
	reuse       = flag.Bool("reuse", false, "test the podlease that an earlier run has installed")
	update      = flag.Bool("update", false, "write the results to "+page)
	verbose     = flag.Bool("evidence", false, "also print the logs and events of rows that pass")
)

// row is an app and an event. It has two sides: one with podlease, and the control without it.
type row struct {
	// name selects the row. It is a DNS label of at most 40 characters.
	name string
	// event describes the row in the table of README.md.
	event string
	// manifest is a file in testdata. Its workload is the object that asks for podlease. The
	// control gets the same file without the keys that begin with podlease.io/.
	manifest string
	// chart replaces the manifest. Helm installs it, and the side then has a release.
	chart *chart
	// patches are merged into the spec of the workload, for example "replicas: 1". The control also
	// gets controlPatches.
	patches, controlPatches []string
	// client sends requests to the first port of the workload's Service, which has the workload's
	// name. It is nil if the app only writes to the journal.
	client *client
	// keepalive replaces the frequent pings of a gRPC client.
	keepalive *http.HTTP2Config
	// start replaces the wait for the first rollout, for an app that needs help to get ready.
	start func(*side)
	// do causes the event on one side, and waits for its end.
	do func(*side)
	// jobs is the number of jobs that the control must finish at least.
	jobs int
	// outcome describes a side after the event. It must return want on both sides.
	outcome func(*side) string
	want    string
	// bound says how much worse than the control podlease may be.
	bound bound
	// nodes is the number of nodes that the row needs at least.
	nodes int
	// alone keeps other rows from running at the same time. Set it if the row disturbs a node,
	// or if it times the start of a Pod, which needs the processor.
	alone bool
}

var rows = map[string]row{}

// add adds rows to the table. Call it as "var _ = add(…)".
func add(more ...row) bool {
	for _, r := range more {
		if _, exists := rows[r.name]; exists {
			panic("two rows have the name " + r.name)
		}
		rows[r.name] = r
	}
	return true
}

func TestRows(t *testing.T) {
	if os.Getenv("PODLEASE_SIDE_BY_SIDE") == "" {
		t.Skip("needs a cluster: run it with hack/side-by-side")
	}
	if *update && *releaseName != "" {
		t.Fatalf("%s shows the working tree: remove -update or -release", page)
	}
	cluster := prepareCluster(t)
	t.Run("first-work", func(t *testing.T) { firstWork(t, cluster) })
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		t.Run(name, func(t *testing.T) { rows[name].run(t, cluster) })
	}
	runCharts(t, cluster)
}

func (r row) run(t *testing.T, cluster testCluster) {
	if cluster.nodes < r.nodes {
		t.Skipf("needs %d nodes, and the cluster has %d", r.nodes, cluster.nodes)
	}
	if !r.alone {
		t.Parallel()
	}
	var got comparison
	r.onBothSides(t, cluster, func(s *side) { *got.of(s) = s.measure() }, func() { r.judge(t, got) })
}

// onBothSides runs both sides at once, each in a new namespace. If none fails, it calls judge.
func (r row) onBothSides(t *testing.T, cluster testCluster, run func(*side), judge func()) {
	ctx, abort := context.WithCancel(t.Context())
	defer abort()
	shared := &pair{t: t, ctx: ctx, meeting: make(chan struct{})}
	control, podlease := newSide(shared, cluster, r, false), newSide(shared, cluster, r, true)
	var both sync.WaitGroup
	for _, s := range []*side{control, podlease} {
		both.Go(func() {
			passed := t.Run(s.name, func(t *testing.T) {
				s.t, s.Gomega = t, NewWithT(t)
				s.kubectl("create", "namespace", s.namespace)
				run(s)
			})
			if !passed {
				abort()
			}
		})
	}
	both.Wait()
	if !t.Failed() {
		judge()
	}
	if t.Failed() || *verbose {
		t.Logf("the control:\n%s\nwith podlease:\n%s", control.evidence(), podlease.evidence())
	}
}

func (r row) judge(t *testing.T, got comparison) {
	t.Logf("control:  %v", got.control)
	t.Logf("podlease: %v", got.podlease)
	for _, fault := range r.faults(got) {
		t.Error(fault)
	}
	if *update && !t.Failed() {
		publish(t, r, got)
	}
}
