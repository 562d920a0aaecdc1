package fleet_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/release"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

const user, password = "shop", "secret"

// quorum plays the kubelets and the StatefulSet of the chart's three Redis Pods.
type quorum struct {
	t         *testing.T
	container corev1.Container
	ca        *redistest.CA
	servers   []*server
	started   time.Time
	killed    atomic.Int32 // restarts after a failed liveness probe
}

// server is one Redis container. Its liveness probe shares its CPU, as in a Pod.
type server struct {
	port    string
	here    *strings.Replacer // from the paths and the ports in the container to those of the test
	cgroup  cgroup
	process atomic.Pointer[child.Process]
}

func startQuorum(t *testing.T, tree release.Tree, helmFlags []string) *quorum {
	q := &quorum{t: t, container: redisContainer(t, tree, helmFlags), ca: redistest.NewCA(t), started: time.Now()}
	users := sidecartest.File(t, "user default off\nuser "+user+" on >"+password+" "+redistest.MinimalRights+"\n")
	for range 3 {
		port, err := child.FreePort()
		check(t, err)
		plainPort, err := child.FreePort() // for the liveness probe
		check(t, err)
		s := &server{port: strconv.Itoa(port)}
		s.cgroup = newCgroup(t, "podlease-fleet-"+s.port)
		s.here = strings.NewReplacer("6380", s.port, "6379", strconv.Itoa(plainPort), "/data", t.TempDir(),
			"/etc/redis-acl/users.acl", users, "/etc/redis-tls/tls.crt", q.ca.CertFile, "/etc/redis-tls/tls.key", q.ca.KeyFile)
		q.start(s)
		var prober sync.WaitGroup
		prober.Go(func() { q.probeLiveness(t.Context(), s) })
		t.Cleanup(func() {
			prober.Wait()
			s.kill()
		})
		q.servers = append(q.servers, s)
	}
	return q
}

func redisContainer(t *testing.T, tree release.Tree, helmFlags []string) corev1.Container {
	args := append([]string{"template", "podlease", "charts/podlease", "--kube-version=1.34.0",
		"--namespace=podlease-system"}, helmFlags...)
	manifests, err := tree.Run(t.Context(), "helm", args...)
	check(t, err)
	for text := range strings.SplitSeq(manifests, "\n---\n") {
		var set appsv1.StatefulSet
		if yaml.Unmarshal([]byte(text), &set) == nil && set.Kind == "StatefulSet" {
			return set.Spec.Template.Spec.Containers[0]
		}
	}
	t.Fatal("the chart has no StatefulSet")
	return corev1.Container{}
}

// command returns a command that runs in the server's container.
func (s *server) command(ctx context.Context, words []string) *exec.Cmd {
	args := []string{"-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(string(s.cgroup), "cgroup.procs")}
	for _, word := range words {
		args = append(args, s.here.Replace(word))
	}
	return exec.CommandContext(ctx, "sh", args...)
}

func (q *quorum) start(s *server) {
	words := slices.Concat(q.container.Command, q.container.Args, []string{"--bind", "127.0.0.1"})
	process, err := child.Start(s.command(context.Background(), words))
	if err != nil {
		q.t.Error(err)
		return
	}
	s.process.Store(process)
}

func (s *server) kill() { _ = s.process.Load().Kill() }

func seconds[T int32 | int64](n T) time.Duration { return time.Duration(n) * time.Second }

func (q *quorum) probeLiveness(ctx context.Context, s *server) {
	probe := q.container.LivenessProbe
	period := time.Tick(seconds(probe.PeriodSeconds))
	var failures int32
	for {
		select {
		case <-period:
		case <-ctx.Done():
			return
		}
		limited, cancel := context.WithTimeout(ctx, seconds(probe.TimeoutSeconds))
		err := s.command(limited, probe.Exec.Command).Run()
		cancel()
		failures++
		if err == nil {
			failures = 0
		}
		if failures == probe.FailureThreshold {
			failures = 0
			q.killed.Add(1)
			s.kill()
			q.start(s)
		}
	}
}

func (q *quorum) urls() (urls []string) {
	for _, s := range q.servers {
		urls = append(urls, "rediss://127.0.0.1:"+s.port)
	}
	return urls
}

func (q *quorum) limitCPU(millicores int64) {
	millicores = cmp.Or(*cpuOverride, millicores)
	q.t.Logf("each server has %dm", millicores)
	for _, s := range q.servers {
		check(q.t, s.cgroup.limit(millicores))
	}
}

// stall stops all servers for a time.
func (q *quorum) stall(d time.Duration) {
	signalAll := func(signal syscall.Signal) {
		for _, s := range q.servers {
			if err := s.process.Load().Signal(signal); err != nil {
				q.t.Error(err)
			}
		}
	}
	signalAll(syscall.SIGSTOP)
	time.Sleep(d)
	signalAll(syscall.SIGCONT)
}

func (q *quorum) readyAfter() time.Duration {
	return seconds(q.container.ReadinessProbe.InitialDelaySeconds)
}

// restartInTurn replaces one server after the other. The next one stops when the new one is Ready and
// its own preStop hook has ended.
func (q *quorum) restartInTurn() {
	const podStart = 12 * time.Second // longer than a vote, so the holders must wait for the quarantine
	for i, s := range q.servers {
		if i > 0 {
			time.Sleep(q.readyAfter() + seconds(q.container.Lifecycle.PreStop.Sleep.Seconds))
		}
		s.kill()
		time.Sleep(podStart)
		q.start(s)
	}
}

// measure returns a function that reports on the servers since this call.
func (q *quorum) measure(t *testing.T) (report func()) {
	q.killed.Store(0)
	return func() {
		if n := q.killed.Load(); n > 0 {
			t.Errorf("the liveness probe has killed a server %d times", n)
		}
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", q.servers[0].process.Load().PID()))
		check(t, err)
		_, peak, _ := strings.Cut(string(status), "VmHWM:")
		t.Logf("peak memory of the first server: %s kB", strings.Fields(peak)[0])
	}
}

// cgroup is the folder of a control group, of version 1 or 2.
type cgroup string

const (
	cgroupsV1 = "/sys/fs/cgroup/cpu"
	cgroupsV2 = "/sys/fs/cgroup"
)

func newCgroup(t *testing.T, name string) cgroup {
	dir := filepath.Join(cgroupsV2, name)
	if _, err := os.Stat(cgroupsV1); err == nil {
		dir = filepath.Join(cgroupsV1, name)
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatalf("the benchmark needs root to limit the CPU of Redis: %v", err)
	}
	t.Cleanup(func() {
		await(t, "the last probe has ended", 100*time.Millisecond, func() bool { return os.Remove(dir) == nil })
	})
	return cgroup(dir)
}

// limit sets a CPU limit as a kubelet does: a quota in µs for each 100 ms.
func (c cgroup) limit(millicores int64) error {
	file := "cpu.max"
	if filepath.Dir(string(c)) == cgroupsV1 {
		file = "cpu.cfs_quota_us"
	}
	return os.WriteFile(filepath.Join(string(c), file), strconv.AppendInt(nil, 100*millicores, 10), 0o600)
}
