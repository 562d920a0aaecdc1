package roles

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/pod/probe"
)

// modelPod is a Pod of the model. This file has its kubelet and its sidecar.
type modelPod struct {
	*corev1.Pod
	app            app
	machine        modelMachine
	revision, slot int
	containers     []*modelContainer // the app first
	readySince     time.Time
	commandSince   time.Time // zero while no command runs

	probes, pending []probe.PodProbe // all that the sidecar knows, and those not passed in this term
	stepDown        string
	failedStart     bool // its last command has failed early, so the sidecar contends last
	restsUntil      time.Time
	lostAt          time.Time // the start of the last fault that cost the Pod its lease
	refused         bool      // the API server refuses the sidecar's writes
	seenHolder      string
	namesHolderAt   time.Time
}

type modelContainer struct {
	*corev1.Container
	status   *corev1.ContainerStatus
	startAt  time.Time
	failures map[probe.Kind]int32
}

func (c *cluster) newModelPod(pod *corev1.Pod, slot int) *modelPod {
	p := &modelPod{Pod: pod, revision: c.newest, slot: slot, app: app{listensAfter: c.release.listensAfter}}
	p.machine.heartbeat = c.now
	if c.newest > 1 {
		p.app = c.release
	}
	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: "podlease", Started: new(true), Ready: true}}
	pod.Status.ContainerStatuses = make([]corev1.ContainerStatus, len(pod.Spec.Containers))
	for i := range pod.Spec.Containers {
		pod.Status.ContainerStatuses[i].Name = pod.Spec.Containers[i].Name
		p.containers = append(p.containers, &modelContainer{
			Container: &pod.Spec.Containers[i], status: &pod.Status.ContainerStatuses[i], startAt: c.now.Add(time.Second),
		})
	}
	if sidecar := podview.Named(pod.Spec.InitContainers, podview.ContainerName); sidecar != nil {
		var err error
		if p.probes, err = probe.ParsePodProbes(cmp.Or(variable(sidecar, "PODLEASE_POD_PROBES"), "[]")); err != nil {
			c.t.Fatal(err)
		}
	}
	return p
}

// answers reports whether the app answers. All probes of all containers need that.
func (c *cluster) answers(p *modelPod) bool {
	if c.sidecarAlone {
		return !p.app.neverListens
	}
	return !p.commandSince.IsZero() && !p.app.neverListens && c.now.Sub(p.commandSince) >= p.app.listensAfter
}

// oldPodWorks also wants a gated Pod to be Ready, unless it cannot write its gate.
func (c *cluster) oldPodWorks() bool {
	p := c.holder
	if p == nil || !c.old(p) || !c.answers(p) {
		return false
	}
	return c.readiness == "" || p.refused || c.available(p)
}

func (c *cluster) runKubelet(p *modelPod) {
	ready := !c.podlease || c.probeSidecar(p)
	for _, k := range p.containers {
		before := *k.status
		c.runContainer(p, k)
		c.changed = c.changed || before.Ready != k.status.Ready || before.State != k.status.State
		ready = ready && k.status.Ready
	}
	for _, gate := range p.Spec.ReadinessGates {
		ready = ready && podview.Condition(p.Pod, gate.ConditionType).Status == corev1.ConditionTrue
	}
	if p.readySince = cmp.Or(p.readySince, c.now); !ready {
		p.readySince = time.Time{}
	}
}

// probeSidecar runs the sidecar's readiness probe, and returns the result.
func (c *cluster) probeSidecar(p *modelPod) bool {
	ready := true
	switch c.readiness {
	case annotations.ReadinessActive:
		ready = p == c.holder
	case annotations.ReadinessGate: // a former holder fails until it has closed its gate
		ready = p == c.holder || podview.Condition(p.Pod, annotations.ActiveCondition).Status != corev1.ConditionTrue
	}
	status := &p.Status.InitContainerStatuses[0]
	c.changed = c.changed || status.Ready != ready
	status.Ready = ready
	return ready
}

func (c *cluster) runContainer(p *modelPod, k *modelContainer) {
	isApp := k == p.containers[0]
	if c.now.Before(k.startAt) {
		return
	}
	if k.status.State.Running == nil {
		k.status.State.Running = &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(c.now)}
		k.status.Started, k.failures = new(k.StartupProbe == nil), map[probe.Kind]int32{}
		if isApp && !c.podlease {
			p.commandSince = c.now
		}
	}
	if isApp && p.app.exits && !p.commandSince.IsZero() && c.now.Sub(p.commandSince) >= p.app.exitsAfter {
		c.end(p, k, p.app.code)
		return
	}
	if isApp && !p.commandSince.IsZero() && c.now.Before(p.app.needs) {
		c.end(p, k, 1)
		return
	}
	if !*k.status.Started {
		passed, failed := c.probe(p, k, probe.Startup, k.StartupProbe)
		if k.status.Started = &passed; failed {
			c.end(p, k, 137)
		}
		return
	}
	passed, failed := c.probe(p, k, probe.Readiness, k.ReadinessProbe)
	k.status.Ready = k.ReadinessProbe == nil || passed || k.status.Ready && !failed
	if _, failed := c.probe(p, k, probe.Liveness, k.LivenessProbe); failed {
		c.end(p, k, 137)
	}
}

// end ends a container, which starts again after the kubelet's back-off.
func (c *cluster) end(p *modelPod, k *modelContainer, code int32) {
	k.status.State, k.status.Ready = corev1.ContainerState{}, false
	k.status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
		ExitCode: code, FinishedAt: metav1.NewTime(c.now),
	}
	k.startAt = c.now.Add(min(10*time.Second<<k.status.RestartCount, 5*time.Minute))
	k.status.RestartCount++
	if k == p.containers[0] {
		c.endedBesideOld = c.endedBesideOld || !c.old(p) && len(c.that(c.old)) > 0
		p.failedStart = code != 0 && c.now.Sub(p.commandSince) < worksAfter
		if p.commandSince = (time.Time{}); p == c.holder {
			c.endTerm(0)
		}
	}
}

// probe runs a probe if it is due. failed means that it has reached its threshold.
func (c *cluster) probe(p *modelPod, k *modelContainer, kind probe.Kind, spec *corev1.Probe) (passed, failed bool) {
	if spec == nil {
		return false, false
	}
	age := c.now.Sub(k.status.State.Running.StartedAt.Time) - seconds(spec.InitialDelaySeconds)
	if age < 0 || age%seconds(spec.PeriodSeconds) != 0 {
		return false, false
	}
	if k.failures[kind]++; c.answers(p) || c.forgiven(p, spec) || kind == probe.Readiness && c.starts(p, k) {
		k.failures[kind] = 0
	}
	if kind == probe.Readiness && c.answers(p) { // podlease exec probe reports to the sidecar
		c.pass(p, func(e probe.PodProbe) bool { return e.Container == k.Name })
	}
	return k.failures[kind] == 0, k.failures[kind] >= spec.FailureThreshold
}

// forgiven reports whether podlease exec probe passes although the app does not answer.
func (c *cluster) forgiven(p *modelPod, spec *corev1.Probe) bool {
	return podview.IsWrapped(spec.ProbeHandler) && (p.commandSince.IsZero() ||
		slices.ContainsFunc(spec.Exec.Command, func(arg string) bool {
			grace, err := time.ParseDuration(strings.TrimPrefix(arg, "--grace="))
			return err == nil && c.now.Sub(p.commandSince) < grace
		}))
}

// starts reports whether a readiness probe forgives a failure because it has not passed in this term.
func (c *cluster) starts(p *modelPod, k *modelContainer) bool {
	limit, _ := time.ParseDuration(variable(k.Container, "PODLEASE_START_LIMIT"))
	return c.now.Sub(p.commandSince) < limit && slices.ContainsFunc(p.pending, func(e probe.PodProbe) bool {
		return e.Container == k.Name && e.Kind == probe.Readiness
	})
}

func variable(c *corev1.Container, name string) string {
	if i := slices.IndexFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == name }); i >= 0 {
		return c.Env[i].Value
	}
	return ""
}

func (c *cluster) pass(p *modelPod, checked func(probe.PodProbe) bool) {
	p.pending = slices.DeleteFunc(p.pending, func(e probe.PodProbe) bool {
		return checked(e) && c.now.Sub(p.commandSince) >= e.InitialDelay()
	})
}

// runSidecars follows a step-down, or gives a free lease to a standby of the highest priority.
func (c *cluster) runSidecars() {
	if p := c.holder; p != nil && p.reachable() && p.Annotations[annotations.StepDown] != p.stepDown {
		finish := c.stopsAfter
		if p.stepDown = p.Annotations[annotations.StepDown]; strings.HasPrefix(p.stepDown, annotations.StepDownFailed) {
			finish = 0
		}
		c.endTerm(finish)
	}
	for _, p := range c.all(func(p *modelPod) bool { return p.reachable() && p != c.holder }) {
		p.stepDown = p.Annotations[annotations.StepDown] // a standby ignores the request, also in its next term
		c.publishHolder(p)
	}
	standbys := c.all(func(p *modelPod) bool {
		if c.sidecarAlone && !c.answers(p) {
			return false
		}
		// Only the lowest rank waits for long enough to matter here: for half a TTL.
		waits := p.priority() == lowestLimit && c.now.Sub(c.busyUntil) < 5*time.Second
		return p.reachable() && p.containers[0].status.State.Running != nil && !c.now.Before(p.restsUntil) && !waits
	})
	if c.holder == nil && c.now.After(c.busyUntil) && len(standbys) > 0 {
		c.random.Shuffle(len(standbys), func(i, j int) { standbys[i], standbys[j] = standbys[j], standbys[i] })
		p := slices.MaxFunc(standbys, func(a, b *modelPod) int { return a.priority() - b.priority() })
		c.holder, p.commandSince, p.pending, c.changed = p, c.now, slices.Clone(p.probes), true
		p.seenHolder = p.Name
	}
	if p := c.holder; p != nil && p.reachable() {
		c.pass(p, func(e probe.PodProbe) bool { return e.URL != "" && c.answers(p) })
		p.failedStart = p.failedStart && c.now.Sub(p.commandSince) < worksAfter
		reason := annotations.AppReady
		switch {
		case len(p.probes) == 0:
			reason = "Active"
		case len(p.pending) > 0:
			reason = annotations.AppNotReady
		}
		c.publish(p, annotations.RoleActive, p.commandSince.Format(time.RFC3339), reason)
	}
}

func (p *modelPod) priority() int {
	limit, _ := strconv.Atoi(p.Annotations[annotations.PriorityLimit])
	if p.failedStart {
		return min(limit, timing.LowestPriority)
	}
	return limit
}

func (c *cluster) endTerm(finish time.Duration) {
	p := c.holder
	c.holder, c.busyUntil = nil, c.now.Add(finish)
	p.commandSince, p.restsUntil = time.Time{}, c.busyUntil.Add(5*time.Second)
	if p.reachable() {
		c.publishStandby(p)
	}
}

func (c *cluster) publishStandby(p *modelPod) { c.publish(p, annotations.RoleStandby, "", "Standby") }

func (c *cluster) publish(p *modelPod, role, since, reason string) {
	if p.refused {
		return
	}
	p.Labels[annotations.Role] = role
	p.Annotations[annotations.ActiveSince] = since
	status := corev1.ConditionFalse
	if role == annotations.RoleActive {
		status = corev1.ConditionTrue
	}
	c.setCondition(p, corev1.PodCondition{Type: annotations.ActiveCondition, Status: status, Reason: reason})
}

// publishHolder names a new holder as late as a sidecar may. A former holder stays named until then.
func (c *cluster) publishHolder(p *modelPod) {
	if c.holder != nil && c.holder.Name != p.seenHolder {
		p.seenHolder = c.holder.Name
		p.namesHolderAt = c.now.Add(10 * time.Second)
	}
	outdated := p.seenHolder != p.Name && p.Annotations[annotations.WaitedFor] != p.seenHolder
	if outdated && !p.refused && !c.now.Before(p.namesHolderAt) {
		p.Annotations[annotations.WaitedFor] = p.seenHolder
		c.changed = true
	}
}
