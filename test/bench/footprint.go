package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

const footprintTime = 20 * time.Second

// measureFootprint runs a holder and a standby of each library as separate processes, and reads
// their memory and CPU time.
func measureFootprint(ctx context.Context, set settings, rep *report) error {
	return withResources(func(r *resources) error {
		servers := r.servers(3)
		processes := []*process{}
		for _, role := range []string{"holder", "standby"} {
			ours, err := startSidecar(r, set, servers, role)
			if err != nil {
				return err
			}
			theirs, err := startRedsyncLoop(r, set, servers, role)
			if err != nil {
				return err
			}
			processes = append(processes, ours, theirs)
			sleep(ctx, time.Second) // so that the first ones acquire the lock
		}
		sleep(ctx, 2*time.Second)
		for _, p := range processes {
			p.before = cpuTime(r, p.pid)
		}
		sleep(ctx, footprintTime)
		for _, p := range processes {
			p.addTo(r, rep)
		}
		for _, p := range processes {
			if p.sidecar != nil {
				p.addAsked(ctx, r, rep)
				p.addScraped(ctx, r, rep)
			}
		}
		return ctx.Err()
	})
}

// process is a process that is measured.
type process struct {
	library, role string
	pid           int
	before        time.Duration
	sidecar       *sidecartest.Sidecar // nil for another library
}

func startSidecar(r *resources, set settings, servers []*redistest.Server, role string) (*process, error) {
	s := sidecartest.Program(set.sidecar).Start(r, sidecartest.Options{
		Name: role, Lock: "footprint", Redis: redistest.URLs(servers), Args: []string{"--ttl=" + set.ttl.String()},
	})
	return &process{library: ourName, role: role, pid: s.PID(), sidecar: s}, nil
}

func startRedsyncLoop(r *resources, set settings, servers []*redistest.Server, role string) (*process, error) {
	cmd := exec.Command(set.loop, "footprint-redsync", set.ttl.String(), strings.Join(redistest.URLs(servers), ","))
	p, err := child.Start(cmd)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w: make bench builds it", set.loop, err)
	}
	r.Cleanup(func() { _ = p.Kill() })
	return &process{library: "redsync fail-fast", role: role, pid: p.PID()}, nil
}

func (p *process) addTo(r *resources, rep *report) {
	used := cpuTime(r, p.pid) - p.before
	memory := residentMB(r, p.pid)
	line := result{Library: p.library, Nodes: 3, State: p.role, Count: 1}
	line.Measure, line.Unit = "memory", "MB resident"
	line.P50, line.P99, line.Max = memory, memory, memory
	rep.add(line)
	percent := 100 * float64(used) / float64(footprintTime)
	line.Measure, line.Unit = "cpu", "% of a core"
	line.P50, line.P99, line.Max = percent, percent, percent
	rep.add(line)
}

// addAsked measures the CPU time beside an app that asks for its role ten times a second.
func (p *process) addAsked(ctx context.Context, r *resources, rep *report) {
	const calls, pause = 50, 100 * time.Millisecond
	before, start := cpuTime(r, p.pid), time.Now()
	for range calls {
		if _, err := p.sidecar.Get(ctx, "/leader"); err != nil {
			r.Fatalf("ask the %s: %w", p.role, err)
		}
		sleep(ctx, pause)
	}
	percent := 100 * float64(cpuTime(r, p.pid)-before) / float64(time.Since(start))
	rep.figure("cpu", p.library, 3, p.role+", asked", 1, percent, "% of a core")
}

// scrapes is how many scrapes a sidecar gets, at one a second, between two garbage collections that
// Go forces.
const scrapes = 120

func (p *process) addScraped(ctx context.Context, r *resources, rep *report) {
	for range scrapes {
		if _, err := p.sidecar.Get(ctx, "/metrics"); err != nil {
			r.Fatalf("scrape the %s: %w", p.role, err)
		}
	}
	memory := residentMB(r, p.pid)
	rep.add(result{
		Library: p.library, Nodes: 3, State: p.role + ", scraped", Count: 1, Measure: "memory", Unit: "MB resident",
		P50: memory, P99: memory, Max: memory,
	})
}

// cpuTime returns the CPU time that a process has used so far, in user and kernel mode. Unlike the
// times in /proc, which count in units of 10 ms, it is exact.
func cpuTime(r *resources, pid int) time.Duration {
	const scheduled = 2 // of a process's clocks, the one that the scheduler advances
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|scheduled), &t); err != nil { //nolint:gosec // a process ID has 22 bits
		r.Fatalf("read the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano())
}

// residentMB returns a process's resident memory.
func residentMB(r *resources, pid int) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		r.Fatalf("read the memory of process %d: %w", pid, err)
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			kb, _ := strconv.Atoi(strings.Fields(rest)[0])
			return float64(kb) / 1024
		}
	}
	r.Fatalf("process %d has no VmRSS: it may have ended", pid)
	return 0
}
