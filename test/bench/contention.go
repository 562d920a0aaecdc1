package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/podlease/podlease/internal/testkit/redistest"
)

// lockCrowd describes the callers that compete for short locks.
type lockCrowd struct{ Names, Processes, Goroutines int }

func (c lockCrowd) String() string {
	return fmt.Sprintf("names: %d, processes: %d, goroutines each: %d", c.Names, c.Processes, c.Goroutines)
}

func crowds() []lockCrowd {
	return []lockCrowd{{1, 1, 1}, {1, 1, 32}, {1, 1, 1000}, {1, 4, 1}, {1, 4, 8}, {10000, 1, 64}}
}

// throughput is what a crowd got from one library.
type throughput struct {
	Crowd    lockCrowd `json:"crowd"`
	Library  string    `json:"library"`
	Nodes    int       `json:"nodes"`
	Rate     float64   `json:"locksPerSecond"`
	P99      float64   `json:"p99WaitMs"` // includes the callers that gave up
	Max      float64   `json:"maxWaitMs"`
	GaveUp   int       `json:"gaveUp"`
	Commands float64   `json:"commandsPerLock"` // at all nodes together; a script counts as one
	Share    float64   `json:"smallestShare"`   // of the locks, among the processes
}

func measureContention(ctx context.Context, set settings, rep *report) error {
	w := tabwriter.NewWriter(rep.out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "names\tprocesses × goroutines\tlibrary\tnodes\tlocks/s\tp99 wait ms\tmax ms\tgave up\t"+
		"commands/lock\tsmallest share\t")
	for _, c := range crowds() {
		got := map[string]throughput{}
		medians, err := c.compare(ctx, set)
		if err != nil {
			return err
		}
		for _, t := range medians {
			got[t.Library], rep.Contention = t, append(rep.Contention, t)
			fmt.Fprintf(w, "%d\t%d × %d\t%s\t%d\t%.0f\t%.1f\t%.0f\t%d\t%.1f\t%.0f%%\t\n", c.Names, c.Processes, c.Goroutines,
				t.Library, t.Nodes, t.Rate, t.P99, t.Max, t.GaveUp, t.Commands, 100*t.Share)
		}
		lead := 1.5
		if c.Names == 1 {
			lead = 1
			rep.aim(fmt.Sprint(c, ": callers that gave up"), float64(got[ourName].GaveUp), 0)
		}
		rep.aim(fmt.Sprint(c, ": redsync's rate / ours"), got["redsync"].Rate/max(got[ourName].Rate, 1), 1/lead)
	}
	return w.Flush()
}

// compare lets the libraries take turns, and returns the run with the median rate of each. Locks on one
// node only give a scale, so they run once.
func (c lockCrowd) compare(ctx context.Context, set settings) (medians []throughput, err error) {
	runs := make([][]throughput, len(shortLocks()))
	for run := range max(set.runs, 1) {
		for i, lib := range shortLocks() {
			if run > 0 && lib.nodes == 1 {
				continue
			}
			t, err := c.measure(ctx, set, lib)
			if err != nil {
				return nil, fmt.Errorf("%s, %v: %w", lib.name, c, err)
			}
			runs[i] = append(runs[i], t)
		}
	}
	for _, all := range runs {
		slices.SortFunc(all, func(a, b throughput) int { return cmp.Compare(a.Rate, b.Rate) })
		medians = append(medians, all[len(all)/2])
	}
	return medians, nil
}

// measure runs the crowd on new servers.
func (c lockCrowd) measure(ctx context.Context, set settings, lib shortLock) (t throughput, err error) {
	err = withResources(func(r *resources) error {
		servers := r.servers(lib.nodes)
		job := crowdJob{Crowd: c, Library: lib.name, TTL: set.ttl, Start: time.Now().Add(time.Second / 2), For: set.window}
		for _, s := range servers {
			job.Addresses = append(job.Addresses, s.Addr())
		}
		outcomes, errs := make([]crowdOutcome, c.Processes), make([]error, c.Processes)
		var all sync.WaitGroup
		for i := range outcomes {
			all.Go(func() { outcomes[i], errs[i] = job.spawn(ctx) })
		}
		all.Wait()
		commands, err := countCalls(ctx, servers, lib.commands)
		t = summarize(outcomes, commands, set.window)
		return errors.Join(errors.Join(errs...), err)
	})
	t.Crowd, t.Library, t.Nodes = c, lib.name, lib.nodes
	return t, err
}

// spawn does the job in a new process of this program.
func (job crowdJob) spawn(ctx context.Context) (outcome crowdOutcome, err error) {
	text, err := json.Marshal(job)
	if err != nil {
		return outcome, err
	}
	ctx, cancel := context.WithTimeout(ctx, job.For+time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0]) //nolint:gosec // the benchmark starts itself
	cmd.Env, cmd.Stderr = append(os.Environ(), jobVariable+"="+string(text)), os.Stderr
	if text, err = cmd.Output(); err == nil {
		err = json.Unmarshal(text, &outcome)
	}
	return outcome, err
}

func summarize(outcomes []crowdOutcome, commands int, window time.Duration) (t throughput) {
	var waits samples
	total, least := 0, outcomes[0].InWindow
	for _, o := range outcomes {
		waits.took = append(waits.took, o.Waits...)
		total, least, t.GaveUp = total+o.InWindow, min(least, o.InWindow), t.GaveUp+o.GaveUp
	}
	t.Rate, t.Share = float64(total)/window.Seconds(), float64(least)/float64(max(total, 1))
	t.P99, t.Max = ms(waits.quantile(0.99)), ms(waits.quantile(1))
	t.Commands = float64(commands) / float64(max(len(waits.took)-t.GaveUp, 1))
	return t
}

// countCalls returns how often the servers ran these commands. MONITOR would slow them down.
func countCalls(ctx context.Context, servers []*redistest.Server, commands []string) (total int, err error) {
	for _, s := range servers {
		info, err := s.Client().InfoMap(ctx, "commandstats").Result()
		if err != nil {
			return 0, err
		}
		for name, stats := range info["Commandstats"] {
			var calls int
			if _, err := fmt.Sscanf(stats, "calls=%d", &calls); err != nil {
				return 0, fmt.Errorf("%s: %w", name, err)
			}
			if slices.Contains(commands, strings.TrimPrefix(name, "cmdstat_")) {
				total += calls
			}
		}
	}
	return total, nil
}
