package sidebyside_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/pod/podview"

	. "github.com/onsi/gomega"
)

// replacedPods is an outcome. It counts the Pods from before the event that are gone.
func replacedPods(s *side) string {
	left := s.podFields(".metadata.uid")
	gone := slices.DeleteFunc(slices.Clone(s.oldPods), func(uid string) bool { return slices.Contains(left, uid) })
	return fmt.Sprint("old Pods replaced: ", len(gone))
}

// brokenRelease returns an event that applies a patch, and waits until the release has failed. A
// rollout that has missed the failure then gets time to replace the old Pods.
func brokenRelease(patch string) func(*side) {
	return func(s *side) {
		s.apply(patch)
		s.Eventually(func() bool {
			return restarts(s) != noRestart ||
				s.kubectl("get", "events", "--field-selector=reason=CommandFailed", "--output=name") != ""
		}).WithTimeout(timeout).WithPolling(2*poll).Should(BeTrue(), "the release has not run")
		s.wait(45 * time.Second)
	}
}

// releaseTypo releases a ConfigMap that nginx refuses, and waits until a container has failed with it.
func releaseTypo(s *side) {
	s.release.set(`directives: "return 200 ok"`) // the semicolon is missing
	s.release.upgrade()
	s.Eventually(func() string { return restarts(s) }).WithTimeout(timeout).WithPolling(2*poll).
		ShouldNot(Equal(noRestart), "the release has not run")
}

// checkedConfig keeps a bad ConfigMap for as long as a second trial would need to stop the work, and
// then rolls it back.
func checkedConfig(s *side) {
	releaseTypo(s)
	s.wait(90 * time.Second) // the second trial and the update of a mounted file each take about a minute
	s.release.rollback()
	s.replaced()
}

// badConfig releases a bad ConfigMap, and then follows the advice of podlease. Both sides keep that
// release until the outage with podlease is certain.
func badConfig(s *side) {
	releaseTypo(s)
	if s.withPodlease {
		oldPodsFailToo(s)
		advisesToRestore(s)
	}
	s.meet()
	if !s.withPodlease {
		s.Expect(s.worksWithin(recovery)).To(BeTrue(), "the control fails too, so the row proves nothing")
	}

	s.release.rollback() // unlike kubectl rollout undo, it restores the ConfigMap
	s.Expect(s.worksWithin(timeout)).To(BeTrue(), "the advice has not brought the app back")
}

// oldPodsFailToo waits until the command of an old Pod has failed, and no client gets an answer. That
// may take the second trial, because the kubelet updates a mounted file up to a minute late.
func oldPodsFailToo(s *side) {
	const silence = 20 * time.Second // longer than a client waits for the next app
	s.Eventually(func(g Gomega) {
		var counts []string
		for _, uid := range s.oldPods {
			counts = append(counts, s.kubectl("get", "pods", fmt.Sprintf(
				"--output=jsonpath={.items[?(@.metadata.uid==%q)].status.containerStatuses[*].restartCount}", uid)))
		}
		g.Expect(counts).To(ContainElement(MatchRegexp("[1-9]")), "no old Pod has failed")
		now := boottime.Now()
		g.Expect(summarize(s.requests.all(), nil, now-silence, now).idle).To(Equal(silence), "an old Pod still answers")
	}).WithTimeout(timeout).WithPolling(2 * poll).Should(Succeed())
}

// advisesToRestore waits until the event and doctor say how to end the outage.
func advisesToRestore(s *side) {
	s.Eventually(s.kubectl).
		WithArguments("get", "events", "--field-selector=reason=CommandFailed", "--output=jsonpath={..message}").
		WithTimeout(timeout).WithPolling(2 * poll).Should(ContainSubstring(podview.RestoreAdvice))
	s.Eventually(s.release.shell).
		WithArguments("podlease doctor --output=json --namespace " + s.namespace + " || true"). // it finds problems
		WithTimeout(timeout).WithPolling(2 * poll).Should(ContainSubstring(podview.RestoreAdvice))
}

// trialOf returns the bound of a row in which a broken release has the role for some time.
func trialOf(d time.Duration, why string) bound {
	return bound{requests: int(d / get("").interval), idle: d, why: why}
}

var readinessProbe = container("readinessProbe: {httpGet: {port: http}, periodSeconds: 2}")

const twoServers = "{replicaCount: 2, podAnnotations: {podlease.io/mode: server, " +
	"podlease.io/accept: container/check-config}}"

// These rows check that a rollout ends as it does without podlease.
var _ = add(
	row{
		name: "trial-startup-probe", event: "release that never listens, with a startup probe of 20 s and no readiness probe",
		manifest: "release.yaml", client: get("/"), patches: []string{container(`
			startupProbe: {httpGet: {port: http}, periodSeconds: 2, failureThreshold: 10},
			livenessProbe: {httpGet: {port: http}}`)},
		do:      brokenRelease(container(`env: [{name: DELAY, value: "9999"}]`)),
		outcome: replacedPods, want: "old Pods replaced: 0",
		bound: trialOf(40*time.Second, "the release has the role until its time to start is over"),
	},
	row{
		name: "trial-daemonset", event: "release of a DaemonSet that exits at once",
		manifest: "release-daemonset.yaml", client: get("/"), patches: []string{readinessProbe}, nodes: 2,
		do:      brokenRelease(container(`command: [sh, -c, "exit 1"]`)),
		outcome: replacedPods, want: "old Pods replaced: 1",
		bound: bound{idle: 8 * time.Second, why: "the old holder rests for 5 s after it has handed over"},
	},
	row{
		name: "trial-min-ready", event: "release that exits after 20 s, with `minReadySeconds: 40`",
		manifest: "release.yaml", client: get("/"), patches: []string{readinessProbe, "replicas: 1, minReadySeconds: 40"},
		do:      brokenRelease(container(`env: [{name: LIFE, value: "20"}]`)),
		outcome: replacedPods, want: "old Pods replaced: 0",
		bound: trialOf(3*time.Second, "the old command starts again after the exit"),
	},
	row{
		name: "trial-bad-config", event: "`helm upgrade` with a typo in a mounted ConfigMap, and then `helm rollback`; " +
			"the control is one replica",
		chart:  &chart{name: "nginx", helm: "helm", podleaseValues: twoServers},
		client: get("/"), nodes: 2, do: badConfig,
		bound: trialOf(4*time.Minute, "the old Pods start the app with the new file, until the rollback and their back-off"),
	},
	row{
		name: "trial-checked-config", event: "`helm upgrade` with a typo in a mounted ConfigMap that an init container " +
			"checks with `nginx -t`, and then `helm rollback`; the control is one replica",
		chart:  &chart{name: "nginx", helm: "helm", values: "checkConfig: true", podleaseValues: twoServers},
		client: get("/"), nodes: 2, do: checkedConfig,
		outcome: replacedPods, want: "old Pods replaced: 0",
	},
	row{
		name: "trial-second-container", event: "deletion and rollout of php-fpm behind nginx, whose probes need it",
		manifest: "php.yaml", client: get("/"),
		do: func(s *side) {
			s.wait(40 * time.Second) // the liveness probe of a standby's nginx would have failed by now
			if restarts(s) == noRestart {
				deleteHolder(s)
				restart(s)
			}
		},
		outcome: restarts, want: noRestart,
		bound: trialOf(2*time.Second, "nginx answers 502 until php-fpm listens"),
	},
)
