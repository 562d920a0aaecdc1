package operations_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/testkit/testcluster"
)

// pause is a time in which an operator wants no work from a workload, as for a migration.
type pause struct {
	workload     workload
	delay, lasts time.Duration
}

// drawPauses returns a pause of the app that stops slowly, and one of another workload.
func drawPauses(random *rand.Rand) (pauses []pause) {
	for _, w := range []workload{lingerer, deployments[random.IntN(len(deployments))]} {
		pauses = append(pauses, pause{
			workload: w,
			delay:    time.Duration(random.IntN(41)) * time.Second,
			lasts:    time.Duration(5+random.IntN(36)) * time.Second,
		})
	}
	return pauses
}

// pauseWhileHealthy runs short pauses side by side. No machine fails meanwhile, so the tool must confirm each.
func (r *run) pauseWhileHealthy(pauses []pause) {
	var running sync.WaitGroup
	for _, p := range pauses {
		running.Go(func() {
			if err := r.pause(p.workload, steady); err != nil {
				r.t.Errorf("the pause of %s is not confirmed in a healthy cluster: %v", p.workload.Name, err)
			}
		})
	}
	running.Wait()
}

// pause runs podlease pause, and after a while podlease resume. It returns the error of a pause that the
// tool has not confirmed. After a confirmation, any work before the resume fails the test.
func (r *run) pause(w workload, lasts time.Duration) error {
	defer r.mayEndTerms(w.Name, cause.Pause)()
	r.log("pause of", w.Name)
	defer func() {
		r.log("resume of", w.Name)
		r.must("", r.tool, "resume", "--namespace", r.namespace, w.Name)
	}()
	output, err := r.podlease("pause", w.Name)
	if err != nil {
		r.log("no confirmation:", err.Error())
		return err
	}
	confirmed := boottime.Now()
	r.log("confirmed: pause of", w.Name)
	sleep(r.t.Context(), lasts)
	if worked := since(confirmed, r.seen.work(w)); len(worked) > 0 {
		r.t.Errorf("%s works for %v, after podlease pause has succeeded with:\n%s",
			w.Name, span{worked[0], worked[len(worked)-1]}, output)
	}
	return nil
}

// unpaused returns the workloads that no operator keeps from working.
func (r *run) unpaused() []workload {
	now := boottime.Now()
	operations := r.causesSoFar()
	return slices.DeleteFunc(slices.Clone(r.workloads), func(w workload) bool {
		return operations.include(w, cause.Pause, span{now, now})
	})
}

// podlease runs the tool once, and returns its standard output.
func (r *run) podlease(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	return testcluster.Run(ctx, "", r.tool, append(args, "--namespace", r.namespace)...)
}
