// Package operations_test does to a real cluster what operators and hardware do, and judges podlease by
// what apps wrote and clients got. Run it with hack/operations.
package operations_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/lease/cause"
)

var (
	releaseName = flag.String("release", "", "test this release instead of the working tree")
	reuse       = flag.Bool("reuse", false, "test the podlease that an earlier run has installed")
	firstSeed   = flag.Uint64("seed", 0, "the seed of the first round; each round takes the next one (default: the time)")
	length      = flag.Duration("for", time.Hour, "begin new rounds for this long")
)

var deployments = []workload{worker, server, gated, asker}

// TestRandom runs rounds until one fails. The seed of a round draws its incidents, its workloads, its
// cluster and its operations.
func TestRandom(t *testing.T) {
	c := openCluster(t)
	seed := *firstSeed
	if seed == 0 {
		seed = uint64(time.Now().Unix())
	}
	for began := time.Now(); time.Since(began) < *length && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			if t.Run("incidents", func(t *testing.T) { c.compare(t, drawIncidents(seed)) }) {
				t.Run("operations", func(t *testing.T) { c.round(t, seed) })
			}
		})
	}
}

// round has pauses, planned operations, and then overlapping ones with faults and more pauses. After
// each part, everything must recover.
func (c *cluster) round(t *testing.T, seed uint64) {
	s := drawSetting(seed)
	t.Logf("the round of -seed %d: %+v", seed, s)
	if s.Policy {
		enforcePolicies(t)
	}
	r := c.start(t, s.workloads()...)
	pauses := rand.New(rand.NewPCG(seed, 4))
	r.pauseWhileHealthy(drawPauses(pauses))
	if t.Failed() {
		return
	}
	r.recover()
	r.maintain(s, r.workloads[0], r.workloads[1])
	if t.Failed() {
		return
	}
	t.Log("recovered after", r.recover())
	r.judgeReports()

	defer r.mayEndTerms(allWorkloads, cause.AppFailed)() // a fault may end the trial of a rollout
	r.whileFull(s.Full, func() {
		var operations sync.WaitGroup
		for _, op := range r.draw(rand.New(rand.NewPCG(seed, 0))) {
			operations.Go(op)
		}
		for _, p := range drawPauses(pauses) {
			operations.Go(func() {
				if sleep(t.Context(), p.delay) {
					_ = r.pause(p.workload, p.lasts) // during a fault, the tool may refuse to confirm it
				}
			})
		}
		operations.Wait()
	})
	t.Log("recovered after", r.recover())
	r.judgeReports()

	for _, w := range r.workloads {
		t.Logf("%s, while it could: no work for %v, no answer for %v; %d of its requests failed, %d were answered", w.Name,
			longestGap(r.seen.work(w), r.seen.windows(need{w.Name, work})...),
			longestGap(r.seen.answers(w), r.seen.windows(need{w.Name, serve})...),
			len(r.seen.failures(w)), len(r.seen.answers(w)))
	}
	t.Log("runs with a Complete Job:", len(r.seen.completeRuns()))
}

// draw returns the overlapping operations of a round: four to seven different ones, which begin within 40 s.
func (r *run) draw(random *rand.Rand) (ops []func()) {
	seconds := func(from, to int) time.Duration { return time.Duration(from+random.IntN(to-from+1)) * time.Second }
	pick := func(from ...workload) workload { return from[random.IntN(len(from))] }
	lasting := func(d time.Duration, begin func() (end func())) func() {
		return func() {
			defer begin()()
			sleep(r.t.Context(), d)
		}
	}
	// A machine has one fault at a time, and one cordon.
	victims, cordoned := random.Perm(len(machines)), random.Perm(len(machines))
	breaks := func(i int, f fault, d time.Duration) func() {
		return lasting(d, func() func() { return r.breakMachine(machines[victims[i]], f) })
	}
	first, second, scaled := pick(deployments...), pick(deployments...), pick(worker, server, asker)
	evicted, replicas := pick(worker, server, gated, asker, cron), 1+random.IntN(3)
	own, drainFor, restartRedis := random.IntN(5), seconds(20, 90), random.IntN(3) == 0
	kinds := []func(){
		func() { r.rollOut(first) },
		func() { r.rollOut(second) },
		func() { r.scale(scaled, replicas) },
		func() {
			if pod, ok := r.writer(evicted); ok {
				r.evict(pod)
			}
		},
		func() {
			if pods := r.view.Load().named(system, ""); len(pods) > 0 {
				r.evict(pods[own%len(pods)])
			}
		},
		func() { _ = r.drain(machines[cordoned[0]], drainFor) },
		lasting(seconds(5, 60), func() func() { return r.cordon(machines[cordoned[1]]) }),
		breaks(0, partition, seconds(3, 100)),
		breaks(1, powerOff, seconds(5, 100)),
		breaks(2, noKubelet, seconds(10, 160)),
		lasting(seconds(10, 60), r.fill),
		lasting(seconds(5, 80), r.stopAPIServer),
		func() { r.upgradeChart(restartRedis) },
	}
	for _, i := range random.Perm(len(kinds))[:4+random.IntN(4)] {
		delay := seconds(0, 40)
		ops = append(ops, func() {
			if sleep(r.t.Context(), delay) {
				kinds[i]()
			}
		})
	}
	return ops
}
