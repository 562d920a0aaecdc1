package roles

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// writeFor makes a plan beside an old Pod, and applies it to the Pod, as the API server would.
func writeFor(t *testing.T, pod *corev1.Pod) (events []podEvent) {
	t.Helper()
	old := podNamed("old", ofRevision("r1"), able, worksIs(commandWorks))
	f := facts{pods: cached(t, pod, old), newest: newestIs("r2", 0), roleLabel: annotations.Role, now: today}
	s := situation{pods: f.pods[:1], roleLabel: f.roleLabel, now: today, plan: makePlan(f), planned: true}
	w := s.writes()[0]
	applyTo(pod, w.annotations)
	if w.condition != nil {
		pod.Status.Conditions[0] = *w.condition
	}
	return w.events
}

func TestTheEventAndTheConditionNameTheCause(t *testing.T) {
	const s = time.Second
	liveness := func(p *corev1.Pod) { p.Spec.Containers[0].LivenessProbe = &corev1.Probe{} } // fails after 20 s
	outOfMemory := func(p *corev1.Pod) {
		p.Status.ContainerStatuses[0].LastTerminationState.Terminated.Reason = "OOMKilled"
	}
	startedLater := func(p *corev1.Pod) {
		p.Status.ContainerStatuses[0].LastTerminationState.Terminated.StartedAt = ago(2 * s)
	}
	copied := annotated(annotations.Command, "/entry")
	for name, c := range map[string]struct {
		pod, after  []edit
		term        time.Duration
		code        int32
		want, never string
	}{
		"the kubelet stops an app on the wrong port": {
			pod: []edit{liveness}, term: 25 * s, want: "The liveness probe has probably stopped the command"},
		"that app ignores the signal": {pod: []edit{liveness}, term: 55 * s, code: 137, want: "The liveness probe"},
		"that app exits with an error": {
			pod: []edit{liveness}, term: 25 * s, code: 1, want: "code 1 before it was ready, perhaps because its liveness"},
		"the app exits before the probe can fail": {pod: []edit{liveness}, term: 5 * s, want: "code 0", never: "liveness"},
		"the app has no such probe":               {term: 25 * s, want: "code 0", never: "liveness"},
		"the app has passed its probes": {
			pod: []edit{liveness}, after: []edit{passedFor(3 * s)}, term: 25 * s, code: 1, never: "liveness"},
		"the app lacks memory": {
			pod: []edit{liveness}, after: []edit{outOfMemory}, term: 25 * s, code: 137, want: "code 137", never: "liveness"},
		"the known term is that of an earlier container": {
			pod: []edit{liveness}, after: []edit{startedLater}, term: 25 * s, want: "code 0", never: "liveness"},
		"the copied entrypoint does not exist": {
			pod: []edit{copied}, code: 127, want: "podlease.io/command with the image, whose entrypoint may have changed"},
		"the container's own command does not exist": {code: 127, want: "code 127", never: annotations.Command},
		"the copied entrypoint fails":                {pod: []edit{copied}, code: 1, want: "code 1", never: "entrypoint"},
	} {
		t.Run(name, func(t *testing.T) {
			onTrial := []edit{ofRevision("r2"), able, probed, worksIs(commandOnTrial), activeFor(c.term), unready}
			pod := podNamed("new", append(onTrial, c.pod...)...)
			pod.Status.ContainerStatuses[0].State = running(0) // its time to start is not over
			writeFor(t, pod)

			pod.Labels[annotations.Role] = annotations.RoleStandby
			delete(pod.Annotations, annotations.ActiveSince)
			for _, change := range append([]edit{crashed(c.code, 0)}, c.after...) {
				change(pod)
			}
			events := writeFor(t, pod)
			writeFor(t, pod)

			cause := podview.Condition(pod, annotations.CommandWorks).Message
			if cause == "" || len(events) != 1 || !strings.HasPrefix(events[0].text, cause+". ") {
				t.Fatalf("the condition says %q, and the events are %q; want one event that begins so", cause, events)
			}
			untrue := c.never != "" && strings.Contains(cause, c.never)
			if !strings.Contains(cause, c.want) || untrue {
				t.Errorf("the cause is %q, want %q in it, and not %q", cause, c.want, c.never)
			}
		})
	}
}

// Each trial stops the work, so the time that a liveness probe adds is spent only once.
func TestAnExitAfterTheTimeOfTheReadinessProbeIsFinal(t *testing.T) {
	hookHasJustEnded := func(p *corev1.Pod) {
		p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{
			Type: annotations.ActiveCondition, Status: corev1.ConditionTrue, LastTransitionTime: ago(4 * time.Second),
		})
	}
	for name, c := range map[string]struct {
		term    time.Duration
		then    edit
		repeats bool
	}{
		"an early exit":              {20 * time.Second, unready, true},
		"a late exit":                {2 * time.Minute, unready, false},
		"an exit after a long hook":  {2 * time.Minute, hookHasJustEnded, true},
		"an exit during a long hook": {2 * time.Minute, inPostStart, true},
	} {
		pod := podNamed("new", ofRevision("r2"), able, probed, worksIs(commandOnTrial), activeFor(c.term), unready, c.then)
		pod.Spec.Containers[0].LivenessProbe = &corev1.Probe{FailureThreshold: 12}
		pod.Status.ContainerStatuses[0].State = running(0)
		writeFor(t, pod)

		pod.Labels[annotations.Role] = annotations.RoleStandby
		delete(pod.Annotations, annotations.ActiveSince)
		crashed(1, 0)(pod)
		events := writeFor(t, pod)
		if len(events) != 1 || strings.Contains(events[0].text, "repeats the trial") != c.repeats {
			t.Errorf("%s: the events are %q; want a second trial: %t", name, events, c.repeats)
		}
	}
}

func TestACauseOutlastsTheTermButNotTheFailure(t *testing.T) {
	pod := podNamed("new", ofRevision("r2"), able, probed, worksIs(commandOnTrial), activeFor(time.Hour), inPostStart)
	writeFor(t, pod)
	pod.Labels[annotations.Role] = annotations.RoleStandby
	pod.Status.Conditions = pod.Status.Conditions[:1]
	writeFor(t, pod)
	if got := commandCondition(pod).Message; !strings.Contains(got, "postStart") {
		t.Errorf("after the term, the cause is %q, want the hook", got)
	}

	pod.Status.Conditions[0].Reason = string(commandFailed) // as after an excused exit
	writeFor(t, pod)
	if got := commandCondition(pod); got.Reason != string(commandNotTried) || got.Message != "" {
		t.Errorf("before the next trial, the condition is %+v, want no cause", got)
	}
}

func TestTheControllerNudgesTheKubeletAfterItsStepDown(t *testing.T) {
	holder := podNamed("old", ofRevision("r1"), able, worksIs(commandWorks), activeFor(time.Hour))
	standby := podNamed("new", ofRevision("r2"), able, worksIs(commandNotTried))
	nudges := map[string]bool{}
	for now := today; now.Before(today.Add(2 * time.Minute)); now = now.Add(time.Second) {
		f := facts{pods: cached(t, holder, standby), newest: newestIs("r2", 0), roleLabel: annotations.Role, now: now}
		s := situation{pods: f.pods[:1], roleLabel: f.roleLabel, now: now, plan: makePlan(f), planned: true}
		applyTo(holder, s.writes()[0].whole().annotations)
		nudges[holder.Annotations[annotations.Nudge]] = true
	}
	if holder.Annotations[annotations.StepDown] == "" || len(nudges) != mostNudges+1 {
		t.Errorf("the holder has had the nudges %v, want a step-down, %d nudges and their removal", nudges, mostNudges)
	}
}
