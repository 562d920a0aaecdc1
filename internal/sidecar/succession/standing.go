// Package succession decides who is next, for one candidate: whether it contends, how late, and
// whether it steps down. It follows the Pod's annotations and the readiness of the app.
//
// standing.go has the decision, readiness.go its part that depends on the app, relief.go the part
// for a holder without a kubelet, ports.go the part for the forwarder's ports, and driver.go the
// input and output. Mutual exclusion does not depend on this package.
package succession

import (
	"strings"
	"time"

	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// facts are the input of one decision.
type facts struct {
	pod            orders
	term           string // empty unless the candidate is active
	identity       string // of this candidate
	holder         string // the identity of the holder; empty without one
	otherHolder    bool
	contends       bool       // a standby that could acquire the lease
	retired        bool       // the app shuts down: it may fail its probe and still act
	podEnds        bool       // the Pod is about to end
	ready          bool       // all containers count as ready
	requiredFailed bool       // a required probe has called the app unhealthy since the last decision
	failing        bool       // the app's own last check failed, even if it still counts as ready
	others         offerState // the offer of another standby to take over
	relief         offerState // the offer to relieve this candidate
}

// standing is one decision.
type standing struct {
	pause pause
	end   end
	rank  int // the priority that applies, from -200 to 0
	limit int // the part of rank that podlease has set; short terms never shorten its delay (rule 15)
	advice
	relief reliefAdvice
	// leavePorts makes the forwarder leave the app's ports to another container.
	leavePorts bool
	oldPod     annotations.OldPod // gets the forwarder's clients
}

// pause says who has paused the candidate. Its text is the reason that people read. The candidate
// itself keeps the orders of the control API, so neither side can end a pause of the other.
type pause string

const (
	pausedCopy pause = "paused, because this Pod is a copy of another one: " +
		"set the annotation " + annotations.Copy + " to " + annotations.CopyContend
	pausedConflict pause = "paused, because another Pod of the lock has other Redis nodes: " +
		"see the annotation " + annotations.Conflict
	pausedLock pause = "paused by podlease pause"
	pausedPod  pause = "paused by the annotation " + annotations.Paused
)

// end says whether the term must end now, and why.
type end uint8

const (
	endNone    end = iota
	endPlanned     // a command gets its grace period
	endRetired     // like endPlanned, because the Pod is being deleted
	endGivenUp     // like endPlanned, because Kubernetes has given the Pod up
	endBusy        // like endPlanned, because the command is unready
	endFailed      // the controller has seen a failure: the app gets only the stop budget
	endUnready     // like endFailed, but the sidecar has seen the failure
)

// cause names an end for people.
func (e end) cause(pod orders) cause.Cause {
	switch {
	case e == endRetired:
		return cause.Deletion
	case e == endGivenUp:
		return cause.GivenUp
	case e == endBusy, e == endUnready:
		return cause.AppUnready
	case e == endFailed:
		return cause.AppFailed
	case strings.HasPrefix(pod.stepDown, annotations.StepDownCordon):
		return cause.Cordon
	case pod.askedByRollout:
		return cause.Rollout
	}
	return cause.StepDown
}

// preferenceLasts limits how long the choice of podlease step-down --to applies. Its annotation
// stays on the Pod if that command is killed.
const preferenceLasts = 2 * time.Minute

// stateMachine decides for one candidate. It is a plain value without a goroutine or a clock.
type stateMachine struct {
	grace       time.Duration // how long a holder may take to end its term
	forwarding  *Forwarding
	readiness   readiness
	relief      relief
	others      otherContainers
	last        facts
	preferUntil time.Duration // the end of the preference from podlease step-down --to
}

// decide answers three questions, each with one switch.
func (m *stateMachine) decide(now time.Duration, f facts) (s standing) {
	asked, place := m.record(now, f)
	byReadiness := m.readiness.advise(now, f)
	s.advice = m.forwarding.advise(byReadiness, f, m.readiness.ranked)
	s.relief = m.relief.advise(now, f)
	s.yield = s.yield || s.relief.yield
	s.leavePorts = m.forwarding != nil && m.others.mayNeedPorts(now, f.pod)
	if m.forwarding != nil {
		s.oldPod = f.pod.oldPod
	}

	switch { // May the candidate contend?
	case f.pod.copy:
		s.pause = pausedCopy
	case f.pod.oldPod.Exists():
		s.pause = pause(f.pod.oldPod.Reason())
	case f.pod.conflict:
		s.pause = pausedConflict
	case f.pod.paused && f.pod.lockPaused:
		s.pause = pausedLock
	case f.pod.paused:
		s.pause = pausedPod
	}

	switch { // Must it step down?
	case asked && strings.HasPrefix(f.pod.stepDown, annotations.StepDownFailed):
		s.end = endFailed
	case s.handOver && m.readiness.isLenient(f):
		s.end = endBusy
	case s.handOver:
		s.end = endUnready
	case asked:
		s.end = endPlanned
	case s.relief.handOver:
		s.end = endGivenUp
	case m.forwarding.stepsDown(f):
		s.end = endRetired
	}

	switch place { // How late does it contend? With s.yield, it comes after every rank.
	case annotations.TurnFirst:
		s.rank = 0
	case annotations.TurnLast:
		s.rank = timing.LowestPriority
		s.limit = timing.LowestPriority
	default:
		s.rank = min(f.pod.priority, f.pod.limit)
		s.limit = f.pod.limit
	}
	return s
}

// record returns whether the Pod has a new request to step down, and its place in a hand-over to a
// chosen Pod. A value that the sidecar finds at its start belongs to an earlier hand-over.
func (m *stateMachine) record(now time.Duration, f facts) (asked bool, place string) {
	before := m.last.pod
	switch {
	case before.known && f.pod.turn != before.turn:
		m.preferUntil = now + m.grace + preferenceLasts
	case f.holder != "" && f.holder != m.last.holder: // the former holder has stopped
		m.preferUntil = min(m.preferUntil, now+preferenceLasts)
	}
	m.last = f
	if now < m.preferUntil {
		place, _, _ = strings.Cut(f.pod.turn, " ")
	}
	newRequest := f.pod.stepDown != "" && f.pod.stepDown != before.stepDown
	// A drained holder lacks the label too, and must keep its lease until its app has finished.
	mistaken := f.term == "" && strings.HasSuffix(f.pod.stepDown, annotations.StepDownUnlabelled)
	return before.known && newRequest && !mistaken, place
}
