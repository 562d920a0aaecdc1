package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

const (
	haproxyName = "HAProxy"
	// turnTime is how long one load runs on one path.
	turnTime = 400 * time.Millisecond
)

// tcpPath is one way from a client to the app.
type tcpPath struct {
	name, address string
	pids          []int // of the proxies on the way
}

// measureForward lets the paths take turns with each load. It reads the memory first, while the
// proxies are new.
func measureForward(ctx context.Context, set settings, rep *report) error {
	return withResources(func(r *resources) error {
		most := mostConnections(r)
		direct, ours, standby := startForwarders(r, set, most)
		theirs := startHAProxy(r, haproxyName, direct.address, most, "")
		spliced := startHAProxy(r, "HAProxy, splice-auto", direct.address, most, "option splice-auto")
		for _, path := range []tcpPath{ours, theirs} {
			path.measureMemory(r, rep, most)
		}
		for _, load := range tcpLoads() {
			medians := load.compare(ctx, r, rep, set.runs, []tcpPath{direct, ours, theirs, spliced, standby})
			if ratio := medians[ourName] / medians[haproxyName]; load.isTime {
				rep.aim(load.name+", podlease / HAProxy", ratio, 1.2)
			} else {
				rep.aim(load.name+", HAProxy / podlease", 1/ratio, 1)
			}
		}
		return ctx.Err()
	})
}

// measurePaced compares the CPU time of the forwarder and of HAProxy at ordinary rates.
func measurePaced(ctx context.Context, set settings, rep *report) error {
	return withResources(func(r *resources) error {
		const connections = 1000
		direct, ours, _ := startForwarders(r, set, connections)
		theirs := startHAProxy(r, haproxyName, direct.address, connections, "")
		for _, load := range pacedLoads() {
			load.compare(ctx, r, rep, set.runs, ours, theirs)
		}
		return ctx.Err()
	})
}

// mostConnections returns 10 000, or less if the limit of open files is too low for that.
func mostConnections(r *resources) int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		r.Fatalf("read the limit of open files: %w", err)
	}
	open, err := os.ReadDir("/proc/self/fd") // earlier measurements keep a socket for each of their ports
	if err != nil {
		r.Fatalf("count the open files: %w", err)
	}

	// This process has both ends of each connection. It also needs files for the proxies and servers.
	const spare = 200
	files := int(min(limit.Max, math.MaxInt32))
	return min((files-len(open)-spare)/2, 10_000)
}

func startForwarders(r *resources, set settings, most int) (direct, active, standby tcpPath) {
	w := &forwardtest.Workload{
		TB: r, Sidecar: sidecartest.Program(set.sidecar), Forwarder: sidecartest.Program(set.forwarder),
		Redis: redistest.URLs(r.servers(3)), Port: forwardtest.NewPort(r, "tcp"),
		SidecarArgs:   []string{sidecartest.ProductTimes},
		ForwarderArgs: []string{"--max-connections=" + strconv.Itoa(most)},
	}
	a, b := w.Start("127.0.0.1", "active"), w.Start("127.0.0.2", "held-by-other")
	a.Serve(serveLoad)
	return tcpPath{"direct", a.Addr(w.Port.App), nil},
		tcpPath{ourName, a.Addr(w.Port.Listen), []int{a.Forwarder.PID(), a.Worker().Pid}},
		tcpPath{ourName + " through a standby", b.Addr(w.Port.Listen), []int{a.Worker().Pid, b.Worker().Pid}}
}

const haproxyConfig = `global
  maxconn %d
  maxpipes 16
listen app
  mode tcp
  timeout connect 30s
  timeout client 5m
  timeout server 5m
  bind %s
  server app %s
  %s
`

func startHAProxy(r *resources, name, app string, most int, option string) tcpPath {
	dir, err := os.MkdirTemp("", "bench-haproxy-")
	if err != nil {
		r.Fatalf("start HAProxy: %w", err)
	}
	r.Cleanup(func() { _ = os.RemoveAll(dir) })
	address, file := fmt.Sprint("127.0.0.1:", forwardtest.NewPort(r, name).Listen), filepath.Join(dir, "haproxy.cfg")
	if err := os.WriteFile(file, fmt.Appendf(nil, haproxyConfig, most, address, app, option), 0o600); err != nil {
		r.Fatalf("start HAProxy: %w", err)
	}
	program, _ := exec.LookPath("haproxy")
	p, err := child.Start(exec.Command(cmp.Or(program, "/usr/sbin/haproxy"), "-db", "-f", file))
	if err != nil {
		r.Fatalf("start HAProxy: %w: install the package haproxy", err)
	}
	r.Cleanup(func() { _ = p.Kill() })
	for end := time.Now().Add(30 * time.Second); oneRequest(address) != nil; time.Sleep(20 * time.Millisecond) {
		if p.Ended() != nil || time.Now().After(end) {
			r.Fatalf("HAProxy does not answer: %s", p.Output())
		}
	}
	return tcpPath{name, address, []int{p.PID()}}
}

// measureMemory opens more and more connections, each with one round trip.
func (p tcpPath) measureMemory(r *resources, rep *report, most int) {
	var open resources
	defer sleep(context.Background(), time.Second) // the proxy closes its sockets meanwhile
	defer open.close()
	for _, want := range []int{0, min(1000, most), most} {
		for len(open.cleanups) < want {
			conn, err := openLoad(p.address, modeEcho)
			if err != nil {
				r.Fatalf("open connection %d through %s: %w", len(open.cleanups)+1, p.name, err)
			}
			open.Cleanup(func() { abort(conn) })
		}
		memory := p.memoryMB(r)
		rep.figure("memory", p.name, 3, fmt.Sprint(want, " connections"), 1, memory, "MB resident")
		if want == 0 && p.name == ourName {
			rep.aim("forwarder's resident memory in MB, idle", memory, 12)
		}
	}
	if p.name == ourName {
		rep.add(timeRefusals(p.address).result(result{Measure: "refusal", Library: p.name, Nodes: 3, State: "at the limit"}))
	}
}

// memoryMB adds the resident memory of the processes. So the pages of a program that two processes
// share count twice.
func (p tcpPath) memoryMB(r *resources) (sum float64) {
	for _, pid := range p.pids {
		sum += residentMB(r, pid)
	}
	return sum
}

func (p tcpPath) cpu(r *resources) (sum time.Duration) {
	for _, pid := range p.pids {
		sum += cpuTime(r, pid)
	}
	return sum
}

// compare adds the results of one load to the report, and returns the median of each path. The CPU
// time of the proxies depends less on the machine's other work than the rates do.
func (l tcpLoad) compare(ctx context.Context, r *resources, rep *report, runs int, paths []tcpPath) map[string]float64 {
	values, costs := map[string][]float64{}, map[string][]float64{}
	for run := 0; run == 0 || run < runs && ctx.Err() == nil; run++ {
		for _, p := range paths {
			before := p.cpu(r)
			value, work, err := l.run(p.address)
			if err != nil {
				r.Fatalf("%s through %s: %w", l.name, p.name, err)
			}
			values[p.name] = append(values[p.name], value)
			costs[p.name] = append(costs[p.name], float64((p.cpu(r)-before).Microseconds())/work)
		}
	}
	medians := map[string]float64{}
	for _, p := range paths {
		medians[p.name] = addRuns(rep, result{Measure: l.name, Library: p.name, Unit: l.unit}, values[p.name])
	}
	for _, p := range paths[1:] {
		addRuns(rep, result{Measure: l.name + ": cpu", Library: p.name, Unit: "µs/" + l.work}, costs[p.name])
	}
	return medians
}

// addRuns adds a result with one value for each run, and returns their median.
func addRuns(rep *report, line result, values []float64) float64 {
	line.Nodes, line.State, line.Count, line.Medians = 3, "healthy", len(values), values
	line.P50 = slices.Sorted(slices.Values(values))[len(values)/2]
	line.P99, line.Max = slices.Max(values), slices.Max(values)
	rep.add(line)
	return line.P50
}
