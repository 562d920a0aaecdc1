package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"
)

// jobVariable makes this program one process of a crowd. Its value is a crowdJob.
const jobVariable = "PODLEASE_BENCH_JOB"

// callerPatience is how long a caller waits for a lock before it gives up.
const callerPatience = 2 * time.Second

// crowdJob is the work of one process. Each goroutine acquires and releases random names, with no
// work in between.
type crowdJob struct {
	Crowd     lockCrowd
	Library   string
	Addresses []string
	TTL       time.Duration
	Start     time.Time
	For       time.Duration
}

// crowdOutcome is the result of a crowdJob.
type crowdOutcome struct {
	Waits    []time.Duration // of all calls
	GaveUp   int
	InWindow int // locks that were acquired before the job's time was over
}

func runJob(ctx context.Context, text string, out io.Writer) error {
	var job crowdJob
	if err := json.Unmarshal([]byte(text), &job); err != nil {
		return err
	}
	i := slices.IndexFunc(shortLocks(), func(l shortLock) bool { return l.name == job.Library })
	if i < 0 {
		return fmt.Errorf("unknown library %q", job.Library)
	}
	return withResources(func(r *resources) error {
		return json.NewEncoder(out).Encode(job.run(ctx, shortLocks()[i].open(r, job.Addresses, job.TTL)))
	})
}

func (job crowdJob) run(ctx context.Context, locked lockedFunc) (outcome crowdOutcome) {
	time.Sleep(time.Until(job.Start))
	end := job.Start.Add(job.For)
	var mu sync.Mutex
	call := func() {
		ctx, cancel := context.WithTimeout(ctx, callerPatience)
		defer cancel()
		began, got := time.Now(), time.Time{}
		locked(ctx, "lock-"+strconv.Itoa(rand.IntN(job.Crowd.Names)), func() { got = time.Now() })
		mu.Lock()
		defer mu.Unlock()
		switch {
		case got.IsZero():
			got = time.Now()
			outcome.GaveUp++
		case got.Before(end):
			outcome.InWindow++
		}
		outcome.Waits = append(outcome.Waits, got.Sub(began))
	}
	var all sync.WaitGroup
	for range job.Crowd.Goroutines {
		all.Go(func() {
			for time.Now().Before(end) && ctx.Err() == nil {
				call()
			}
		})
	}
	all.Wait()
	return outcome
}
