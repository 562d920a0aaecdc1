// Package fleet_test is the benchmark of `make fleet`: many candidates, each with its own TLS
// connections, on three Redis servers as the chart runs them. It needs root, and the machine alone.
package fleet_test

import (
	"cmp"
	"flag"
	"fmt"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/release"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

var (
	enabled      = flag.Bool("fleet", false, "run the benchmark")
	releaseName  = flag.String("release", "", "use the sidecar and the chart of this release")
	inProcess    = flag.Int("candidates", 2500, "number of candidates in TestProduction")
	sizeOverride = flag.Int("sidecars", 0, "number of sidecars, in place of that of the test")
	cpuOverride  = flag.Int64("millicores", 0, "CPU of each server, in place of that of the test")
)

const (
	recoveryAim = time.Minute
	// aftermath is how long a disturbance can still end a term: two default TTLs.
	aftermath = 20 * time.Second
)

// withTLS changes no default of the working tree. The chart of an older release needs it.
var withTLS = []string{"--set=quorumDefaults.deploy.tls.enabled=true"}

func sidecars(usual int) int { return cmp.Or(*sizeOverride, usual) }

// TestStalls has the chart's default size, and as many sidecars as docs/quorum.md allows for it.
func TestStalls(t *testing.T) {
	tree := source(t)
	q := startQuorum(t, tree, withTLS)
	f := startFleet(t, q, sidecars(280), asSidecar(t, tree, q, password))
	q.limitCPU(q.container.Resources.Requests.Cpu().MilliValue())
	t.Run("3 s cost no term", f.shortStall)
	t.Run("12 s end within a minute", f.longStall)
}

func TestRollingRestart(t *testing.T) {
	tree := source(t)
	q := startQuorum(t, tree, withTLS)
	f := startFleet(t, q, sidecars(200), asSidecar(t, tree, q, password))
	q.limitCPU(250)
	f.rollingRestart(t)
}

// TestWrongPassword checks that a misconfigured namespace does not stop its neighbours.
func TestWrongPassword(t *testing.T) {
	tree := source(t)
	q := startQuorum(t, tree, withTLS)
	startRefused := asSidecar(t, tree, q, "wrong")
	f := startFleet(t, q, sidecars(100), asSidecar(t, tree, q, password))
	q.limitCPU(50)
	defer q.measure(t)()

	first := f.terms()
	for i := range sidecars(100) {
		startRefused(fmt.Sprintf("refused/app-%d", i/2), fmt.Sprintf("refused-%d", i))
	}
	time.Sleep(30 * time.Second)
	settled := f.terms()
	t.Logf("in the first 30 s, %d of %d terms lost; %d locks have no holder now",
		lostTerms(first, settled), len(first), lostTerms(settled, settled))

	time.Sleep(2 * aftermath)
	f.expectTerms(t, settled)
}

func TestProduction(t *testing.T) {
	tree := source(t)
	if *releaseName != "" {
		t.Skip("the candidates in this process cannot be those of a release")
	}
	q := startQuorum(t, tree, []string{"--values=" + tree.Path("charts/podlease/values-production.yaml")})
	f := startFleet(t, q, *inProcess, asGoroutine(t, q))
	q.limitCPU(q.container.Resources.Requests.Cpu().MilliValue())
	t.Run("3 s cost no term", f.shortStall)
	t.Run("12 s end within a minute", f.longStall)
	t.Run("a rolling restart costs no term", f.rollingRestart)
}

func (f *fleet) shortStall(t *testing.T) {
	// Candidates in this process share one heap, which sidecars do not. If its collection met the end of the
	// stall, all would read their replies a second late, as after a stall of 4 s.
	runtime.GC()
	f.expectSameTerms(t, func() { f.quorum.stall(3 * time.Second) })
}

func (f *fleet) rollingRestart(t *testing.T) {
	f.expectSameTerms(t, f.quorum.restartInTurn)
}

func (f *fleet) longStall(t *testing.T) { f.recoverFromStall(t) }

// recoverFromStall returns how long the fleet needs after a stall that outlasts all leases and all
// connections. The fleet has recovered when the terms begin that then last: a holder that loses its
// lease again at once is of no use.
func (f *fleet) recoverFromStall(t *testing.T) time.Duration {
	defer f.quorum.measure(t)()
	f.quorum.stall(12 * time.Second)
	thawed := time.Now()
	lastChange := thawed
	var terms []string
	for time.Since(lastChange) < aftermath {
		earlier := terms
		terms = f.terms()
		if lostTerms(earlier, terms) > 0 {
			lastChange = time.Now()
		}
		if lastChange.Sub(thawed) > recoveryAim {
			t.Fatalf("after %v, %d of %d locks have no lasting holder", recoveryAim, lostTerms(earlier, terms), len(terms))
		}
		time.Sleep(time.Second)
	}
	t.Logf("each of %d locks has a lasting holder after %.0f s", len(terms), lastChange.Sub(thawed).Seconds())
	return lastChange.Sub(thawed)
}

func (f *fleet) expectSameTerms(t *testing.T, disturb func()) {
	before := f.awaitHolders(t)
	defer f.quorum.measure(t)()
	disturb()
	time.Sleep(aftermath)
	f.expectTerms(t, before)
}

func (f *fleet) expectTerms(t *testing.T, before []string) {
	lost := lostTerms(before, f.terms())
	t.Logf("%d of %d terms lost", lost, len(before))
	if lost > 0 {
		t.Fail()
	}
}

// lostTerms counts the locks that have no holder now, or not the term that they had before.
func lostTerms(before, now []string) (lost int) {
	for lock, term := range now {
		if term == "" || before == nil || term != before[lock] {
			lost++
		}
	}
	return lost
}

// source returns the code under test.
func source(t *testing.T) release.Tree {
	if !*enabled {
		t.Skip("this is a benchmark: run make fleet")
	}
	checkout := release.WorkingTree
	if *releaseName != "" {
		checkout = release.Named(*releaseName).Checkout
	}
	tree, err := checkout(t.Context())
	check(t, err)
	return tree
}

func build(t *testing.T, tree release.Tree, name string) sidecartest.Program {
	program := filepath.Join(t.TempDir(), name)
	_, err := tree.Run(t.Context(), "go", "build", "-buildvcs=false", "-o", program, "./cmd/"+name)
	check(t, err)
	return sidecartest.Program(program)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
