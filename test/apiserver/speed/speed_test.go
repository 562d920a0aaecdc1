// Package speed_test measures each command of podlease, and the webhooks, with 10 and 1000 locks. It
// has no limits, because the figures depend on the machine. Run it with make speed.
package speed_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/gomega"
)

var tools = flag.String("tools", "", "measure these builds of podlease, with commas, instead of this source")

// BenchmarkSpeed has a row for each size, command and state of the peers.
func BenchmarkSpeed(b *testing.B) {
	controlplane.Need(b)
	need.Program(b, "time", "time")
	ownNetwork(b)
	programs := strings.Split(*tools, ",")
	if *tools == "" {
		programs = []string{string(sidecartest.BuildTool(b))}
	}
	controller := string(sidecartest.BuildController(b))

	for _, locks := range []int{10, 1000} {
		b.Run(fmt.Sprint(locks), func(b *testing.B) {
			c := newCluster(b, controller, locks)
			for _, program := range programs {
				b.Run(filepath.Base(program), func(b *testing.B) {
					t := tool{sidecartest.Program(program), c}
					t.inCluster(b)
					t.onRedis(b)
				})
			}
			b.Run("webhook", c.webhooks)
		})
	}
}

// tool is a build of podlease with its cluster.
type tool struct {
	program sidecartest.Program
	*cluster
}

func (t tool) inCluster(b *testing.B) {
	first := t.workloads[0]
	for _, command := range []struct {
		name, prints string
		args         []string
	}{
		{"status", "held by", []string{"status", "-A"}},
		{"doctor", "each Service of Pods with a sidecar has a ready endpoint", []string{"doctor"}},
		{"wait", "works", []string{"wait", first.lock()}},
		{"history", "still active", []string{"history", first.lock()}},
		{"step-down", "is active", []string{"step-down", first.lock()}},
	} {
		t.measure(b, command.name+"/healthy", command.prints, command.args...)
		t.sidecars.silence(t.silentPods(command.args[len(command.args)-1] == first.lock()))
		t.measure(b, command.name+"/silent", command.prints, command.args...)
		t.sidecars.silence(nil)
	}
	// A pause waits for a silent sidecar of its lock on purpose, and adopt asks no sidecar.
	t.measure(b, "pause/healthy", "no Pod of this lock is active", "pause", first.lock())
	t.measure(b, "adopt/cluster", "podlease.io/mode", "adopt", "-n", first.namespace, "deployment/"+plain)
	t.measure(b, "adopt/file", "podlease.io/mode", "adopt", "-f", t.manifest, "-n", first.namespace, "deployment/"+plain)
}

func (t tool) onRedis(b *testing.B) {
	servers := redistest.Cluster(b, 3)
	for _, s := range servers {
		keys := s.Client().Pipeline()
		for _, w := range t.workloads {
			token := strings.Repeat("a", 32) + ":1:10000:3:" + w.namespace + "/" + w.podName(0)
			keys.Set(b.Context(), "podlease:"+w.lock(), token, time.Hour)
			keys.Set(b.Context(), "podlease:"+w.lock()+":fence", 42, 0)
		}
		_, err := keys.Exec(b.Context())
		must(b, err)
	}

	nodes := "--redis=" + strings.Join(redistest.URLs(servers), ",")
	for _, state := range []string{"healthy", "stalled", "frozen"} {
		switch state {
		case "stalled": // it still accepts logins, so each request waits for its own time limit
			must(b, servers[0].Client().Do(b.Context(), "client", "pause", time.Hour.Milliseconds(), "write").Err())
		case "frozen":
			servers[0].Freeze()
		}
		t.measure(b, "status-redis/"+state, "held by "+t.workloads[0].namespace, "status", nodes)
		t.measure(b, "doctor-redis/"+state, "verdict: ", "doctor", nodes)
	}
}

// measure runs a command under GNU time. Linux would add the memory of this process to the peak of a
// direct child.
func (t tool) measure(b *testing.B, name, prints string, args ...string) {
	b.Run(name, func(b *testing.B) {
		usage := filepath.Join(b.TempDir(), "usage")
		args = append([]string{"--quiet", "--format=%U %S %M", "--output=" + usage, string(t.program)}, args...)
		var cpu, peak float64
		before := t.requests(b)
		for b.Loop() {
			_, stdout, stderr, err := sidecartest.Program("time").
				Run(b.Context(), []string{"KUBECONFIG=" + t.kubeconfig}, args...)
			b.StopTimer()
			must(b, err)
			NewWithT(b).Expect(stdout).To(ContainSubstring(prints), stderr)

			text, err := os.ReadFile(usage)
			must(b, err)
			var user, system, kib float64
			_, err = fmt.Sscan(string(text), &user, &system, &kib)
			must(b, err)
			cpu, peak = cpu+user+system, max(peak, kib)
			t.undoOrders(b)
			b.StartTimer()
		}
		report(b, b.N, cpu, peak, t.requests(b)-before)
	})
}

// report has the mean of the times and the requests, and the highest memory.
func report(b *testing.B, calls int, cpuSeconds, peakKiB, requests float64) {
	runs := float64(calls)
	b.ReportMetric(0, "ns/op") // omits it
	b.ReportMetric(b.Elapsed().Seconds()*1000/runs, "wall-ms")
	b.ReportMetric(cpuSeconds*1000/runs, "cpu-ms")
	b.ReportMetric(peakKiB*1024/1e6, "peak-MB")
	b.ReportMetric(requests/runs, "requests")
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
