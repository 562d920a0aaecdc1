package roles

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/pod/annotations"
)

const (
	defaultSeeds = 5
	// slowStart outlasts the failure threshold of each readiness probe.
	slowStart = 50 * time.Second
)

var seeds = flag.Uint64("seeds", defaultSeeds, "how many random rollouts each test tries; make sim tries more")

var modelSettings = injection.Settings{
	Image: "podlease-sidecar:v1", Version: "v1",
	Quorums: map[string]injection.QuorumSettings{"default": {Nodes: []string{"redis:6379"}}},
}

// scenario is a workload and its next release.
type scenario struct {
	kind                         string // of the Pods' owner
	replicas, surge, unavailable int
	ordered                      bool
	unreadyFirst                 bool   // a Parallel StatefulSet replaces unready old Pods at once (Kubernetes 1.37)
	readiness                    string // active or gate; empty if standbys are Ready
	sidecarAlone                 bool   // the app runs in all Pods, without podlease exec
	minReady                     time.Duration
	probes                       []probeSet // one for each container
	release                      app
	stopsAfter                   time.Duration // after a planned end
	random                       *rand.Rand
}

type probeSet struct {
	startup, readiness, liveness, exec bool
	period, delay                      int32
}

type app struct {
	listensAfter, exitsAfter time.Duration
	neverListens, exits      bool
	code                     int32
	needs                    time.Time // before this time, the app exits at its start
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// newScenario draws any workload. A third of them are readiness-gated.
func newScenario(seed uint64) scenario {
	if seed%3 == 2 {
		return gatedScenario(seed)
	}
	return ungatedScenario(seed)
}

// gatedScenario draws only the workloads that the webhook accepts, and whose updates do not stall.
func gatedScenario(seed uint64) scenario {
	s := ungatedScenario(seed)
	s.readiness = oneOf(s.random, annotations.ReadinessActive, annotations.ReadinessGate)
	if s.kind != "StatefulSet" {
		s.kind = "ReplicaSet"
		s.unavailable = max(s.unavailable, s.replicas-1)
		return s
	}
	s.ordered = false
	if !s.unreadyFirst {
		s.replicas = min(s.replicas, 2)
	}
	return s
}

func ungatedScenario(seed uint64) scenario {
	r := rand.New(rand.NewPCG(seed, 0))
	coin := func() bool { return r.IntN(2) == 0 }
	s := scenario{
		kind: oneOf(r, "ReplicaSet", "StatefulSet", "DaemonSet"), replicas: 1 + r.IntN(3), ordered: coin(), random: r,
		minReady: seconds(oneOf[int32](r, 0, 0, 5, 10, 40)), stopsAfter: seconds(oneOf[int32](r, 0, 0, 60)),
		surge: r.IntN(2),
	}
	if s.surge == 0 || s.kind == "ReplicaSet" && coin() {
		s.unavailable = 1 + r.IntN(s.replicas)
	}
	for range 1 + r.IntN(2) {
		s.probes = append(s.probes,
			probeSet{coin(), coin(), coin(), coin(), oneOf[int32](r, 2, 10), oneOf[int32](r, 0, 0, 15)})
	}
	s.release = oneOf(r, app{}, app{exits: true}, app{neverListens: true},
		app{exits: true, exitsAfter: seconds(oneOf[int32](r, 8, 20, 30, 90))})
	s.release.listensAfter, s.release.code = seconds(oneOf[int32](r, 0, 3)), oneOf[int32](r, 0, 1, 1)
	if s.probes[0].startup && len(s.probes) == 1 && coin() { // only a startup probe allows a slow start
		s.release.listensAfter = slowStart
	}
	s.unreadyFirst = s.kind == "StatefulSet" && coin()
	return s
}

// keepsOldPod reports whether the strategy keeps a Ready old Pod until a new one is available.
func (s scenario) keepsOldPod() bool {
	return s.unavailable < s.replicas && (s.kind != "StatefulSet" || s.replicas > 1)
}

// losesFallback reports whether Kubernetes may delete the fallback because it is unready: as a gated
// standby, or while its app starts again.
func (s scenario) losesFallback() bool {
	startsSlowly := s.release.listensAfter == slowStart
	return s.unreadyFirst && !s.ordered && (s.readiness != "" || startsSlowly)
}

func (s scenario) containers() (containers []corev1.Container) {
	for i, set := range s.probes {
		probe := func(wanted bool, failures int32) *corev1.Probe {
			if !wanted {
				return nil
			}
			p := &corev1.Probe{PeriodSeconds: set.period, InitialDelaySeconds: set.delay, FailureThreshold: failures}
			if p.HTTPGet = (&corev1.HTTPGetAction{Port: intstr.FromInt32(8080)}); set.exec {
				p.ProbeHandler = corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{"/check"}}}
			}
			return p
		}
		containers = append(containers, corev1.Container{
			Name: []string{"app", "nginx"}[i], Command: []string{"/run"}, StartupProbe: probe(set.startup, 70/set.period),
			ReadinessProbe: probe(set.readiness, 3), LivenessProbe: probe(set.liveness, 3),
		})
	}
	return containers
}

// rollOut installs the workload, updates it, and reports whether the rollout completes.
func rollOut(t *testing.T, s scenario, podlease bool) (c *cluster, completes bool) {
	t.Helper()
	c = installed(t, s, podlease)
	return c, c.run(10*time.Minute, c.rolledOut)
}

// failsTrial reports whether the release may end before it has worked for the length of a trial.
func (s scenario) failsTrial() bool { return s.release.neverListens || s.release.exits }

// outlastsTrial reports whether the release works for the length of a trial before it exits.
func (s scenario) outlastsTrial() bool {
	return s.release.exits && s.release.exitsAfter-s.release.listensAfter >= max(10*time.Second, s.minReady)
}

// The rule of docs/lifecycle.md#rollouts.
func TestRolloutsEndAsInKubernetesAlone(t *testing.T) {
	t.Parallel()
	var ran, kept, completed, tooLate int
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			ran++
			s := newScenario(seed)
			control, controlCompletes := rollOut(t, s, false)
			got, completes := rollOut(t, s, true)
			switch old := len(got.that(got.old)); {
			case controlCompletes && !s.failsTrial():
				if completed++; !completes {
					t.Errorf("the rollout does not complete: %+v", s)
				}
			case len(control.that(control.old)) == 0, s.losesFallback():
			case old == 0 && s.outlastsTrial() && !got.endedBesideOld:
				tooLate++ // Kubernetes alone only notices it because each further Pod needs time to start
			case old == 0:
				t.Errorf("no old Pod is left: %+v", s)
			default:
				if kept++; !got.oldPodWorks() {
					t.Errorf("no old Pod works again: %+v", s)
				}
			}
		})
	}
	t.Logf("%d rollouts completed, %d kept an old Pod, %d failed only after their end", completed, kept, tooLate)
	expectReached(t, ran, completed, kept)
}

// expectReached fails unless a tenth of the seeds has reached each assertion. It allows the replay of a
// single seed.
func expectReached(t *testing.T, ran int, reached ...int) {
	t.Helper()
	if ran >= defaultSeeds && 10*slices.Min(reached) < ran {
		t.Errorf("%v of %d seeds have reached the assertions, want a tenth for each", reached, ran)
	}
}
