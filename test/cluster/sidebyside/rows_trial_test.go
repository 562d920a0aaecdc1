package sidebyside_test

import (
	"fmt"
	"slices"
	"time"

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

// trialOf returns the bound of a row in which a broken release has the role for some time.
func trialOf(d time.Duration, why string) bound {
	return bound{requests: int(d / get("").interval), idle: d, why: why}
}

var readinessProbe = container("readinessProbe: {httpGet: {port: http}, periodSeconds: 2}")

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
