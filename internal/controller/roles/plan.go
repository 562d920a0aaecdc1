package roles

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/controller/machines"
	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/podview"
)

// worksAfter is how long a container must run before it counts as working.
const worksAfter = timing.Trial

// facts is all that a plan depends on.
type facts struct {
	pods      []*corev1.Pod                 // of one lock
	strays    []*corev1.Pod                 // some of pods
	newest    map[string]revision           // by workload
	cordoned  map[string]time.Time          // since when, by the name of the Kubernetes node
	machines  map[types.UID]machines.Status // by Pod
	roleLabel string
	now       time.Time
	// recheckOwners is the time until strays and newest must be read again. Zero means never.
	recheckOwners time.Duration

	lastSightings sightings
	lastStrayWait strayWait
}

// plan has the changes that the Pods of one lock need.
type plan struct {
	ranks       ranks
	conditions  map[types.UID]corev1.PodCondition
	failures    map[types.UID]string        // how the Pod itself has failed its trial, and what follows
	trials      map[types.UID]podview.Trial // the records that change
	interrupted map[types.UID]string        // the event about a new interruption
	relieve     map[types.UID]string        // the name of the holder that a standby relieves
	move        *move                       // nil if no Pod must step down
	// floor is a priority below which all lowered Pods must rank. It is 0, or the lowest priority if the Pod that
	// must become active has had a failed start. Its sidecar then contends last, so an old standby would win.
	floor int
	// uncordoned are the Pods whose request to leave a cordoned node no longer applies.
	uncordoned []types.UID
	sightings  sightings
	strayWait  strayWait
	// requeueAfter is the time until the plan can change without an event. Zero means never.
	requeueAfter time.Duration
}

type planner struct {
	plan
	facts
	candidates []candidate
	proposed   []move
	targets    []types.UID // the new Pod of each rollout that must be active
}

// makePlan decides which Pods of a lock get a lower priority, and whether the active Pod steps
// down.
func makePlan(f facts) plan {
	p := planner{facts: f, candidates: newCandidates(f)}
	p.ranks = ranks{}
	p.conditions = map[types.UID]corev1.PodCondition{}
	p.failures = map[types.UID]string{}
	p.interrupted = map[types.UID]string{}
	p.trials = map[types.UID]podview.Trial{}
	p.relieve = map[types.UID]string{}
	p.sightings = sightings{}

	// No rule raises a rank. But a rule chooses its successors by the ranks so far, so the order of the
	// three steps matters. The order within a step does not.
	//
	// 1. These rules read no rank.
	for workload, newest := range f.newest {
		p.planUpdate(p.updateOf(workload, newest))
	}
	p.rankStrays()
	p.planReliefs()

	// 2. Before step 1, this rule would send the role to a stray Pod or to a failed revision.
	p.planStoppedApps()

	// 3. Before step 2, these rules would stop a working app for a standby whose app has just crashed.
	p.planCordons()
	p.planStrayHolder()

	p.requeue(f.recheckOwners)
	p.move = choose(p.proposed)
	return p.plan
}

func (p *planner) propose(m move) { p.proposed = append(p.proposed, m) }

// requeue requests another plan after d.
func (p *plan) requeue(d time.Duration) {
	if d > 0 && (p.requeueAfter == 0 || d < p.requeueAfter) {
		p.requeueAfter = d
	}
}

// lastedElseRequeue reports whether the duration has passed since the given time. If not, it
// requests another plan for that moment.
func (p *planner) lastedElseRequeue(since time.Time, duration time.Duration) bool {
	left := duration - p.now.Sub(since)
	p.requeue(left)
	return left <= 0
}
