package sidebyside_test

import (
	"os"
	"path/filepath"
	"time"

	. "github.com/onsi/gomega"
)

const recreate = "strategy: {type: Recreate}"

// newPod is the bound of a row in which both sides wait for a new Pod, and the client sends five
// requests a second. With podlease, the kubelet first starts the sidecar.
var newPod = bound{requests: 25, idle: 4 * time.Second, why: "a new Pod starts its sidecar first"}

// afterOldWorker is the bound of a row in which the control's next worker begins jobs while the old
// one still stops.
func afterOldWorker(wait time.Duration) bound {
	return bound{idle: wait, why: "the next worker starts after the old one has ended"}
}

// beginWhenSettled lets the app of stubborn.yaml begin. That app would not follow a move of the role
// while the first Pods start.
func beginWhenSettled(s *side) {
	s.rolledOut()
	s.wait(steady)
	s.Expect(os.WriteFile(filepath.Join(s.journal.Dir, "begin"), nil, 0o600)).To(Succeed())
}

// These rows check that an app gets its signals, and its time to stop.
var _ = add(
	row{
		name: "stop-rollout", event: "rollout of a worker that needs 13 s to stop",
		manifest: "worker.yaml", patches: []string{container(`env: [{name: STOP, value: "13"}]`)},
		do: restart, jobs: 1, bound: afterOldWorker(13 * time.Second),
	},
	row{
		name: "stop-step-down", event: "step-down of that worker; the control deletes a Pod",
		manifest: "worker.yaml", patches: []string{container(`env: [{name: STOP, value: "13"}]`), "replicas: 2"},
		do: stepDown, jobs: 1, bound: afterOldWorker(13 * time.Second),
	},
	row{
		name: "stop-long-job", event: "rollout during a job of 60 s, with a grace period of 90 s",
		manifest: "worker.yaml", patches: []string{podSpec("terminationGracePeriodSeconds: 90")},
		do: duringJob(time.Minute, restart), jobs: 1, bound: afterOldWorker(time.Minute),
	},
	row{
		name: "stop-celery", event: "deletion of a Celery worker during a task of 12 s",
		manifest: "celery.yaml", do: duringJob(12*time.Second, deleteHolder), jobs: 1,
		bound: afterOldWorker(12*time.Second + 5*time.Second), // the task, and the start of Celery
	},
	row{
		name: "stop-gunicorn-reload", event: "SIGHUP to each Pod of Gunicorn, with requests of 1 s",
		manifest: "gunicorn.yaml", client: get("/1").every(500 * time.Millisecond),
		do: func(s *side) {
			for _, pod := range s.pods() {
				s.exec(pod, "kill", "-HUP", "1")
			}
			s.wait(5 * time.Second)
		},
		outcome: restarts, want: noRestart,
	},
	row{
		name: "stop-apache-recreate", event: "`Recreate` of Apache with `STOPSIGNAL SIGWINCH`",
		manifest: "apache.yaml", client: get("/index.html"), do: restart, alone: true, bound: newPod,
	},
	row{
		name: "start-gunicorn-slowly", event: "`Recreate` of Gunicorn, which listens 15 s before it answers",
		manifest: "gunicorn.yaml", client: get("/").within(time.Second),
		patches: []string{recreate, "replicas: 1", container(`
			startupProbe: {httpGet: {port: http}, periodSeconds: 2, failureThreshold: 30},
			livenessProbe: {httpGet: {port: http}, periodSeconds: 2}`)},
		do:      rollOut(time.Minute, container(`env: [{name: START, value: "15"}]`)),
		outcome: restarts, want: noRestart, alone: true, bound: newPod,
	},
	row{
		name: "stop-hook-fills-grace", event: "deletion with the sidecar alone; a `preStop` hook fills the grace period",
		manifest: "stubborn.yaml", start: beginWhenSettled,
		patches: []string{container("lifecycle: {preStop: {sleep: {seconds: 5}}}")},
		do:      deleteHolder,
	},
	row{
		name: "stop-forced", event: "forced deletion with the sidecar alone; the app ignores SIGTERM",
		manifest: "stubborn.yaml", start: beginWhenSettled,
		do: func(s *side) {
			s.kubectl("delete", "pod", s.holder(), "--grace-period=0", "--force")
			s.wait(8 * time.Second) // the kubelet still has to stop the containers
		},
		bound: bound{idle: 750 * time.Millisecond, why: "the sidecar allows for a late SIGKILL"},
	},
	row{
		name: "stop-postgres-delete", event: "deletion of PostgreSQL with an open session",
		manifest: "postgres.yaml", client: queries, do: withOpenSession(deleteHolder),
		outcome: crashRecovery, want: noRecovery, alone: true,
		bound: bound{requests: 10, idle: newPod.idle, why: newPod.why},
	},
	row{
		name: "stop-postgres-step-down", event: "step-down of PostgreSQL with an open session and `stop-signal: INT`",
		manifest: "postgres.yaml", client: queries, do: withOpenSession(stepDown),
		patches: []string{annotation("stop-signal", "INT"), "replicas: 2"}, controlPatches: []string{"replicas: 1"},
		outcome: crashRecovery, want: noRecovery,
	},
)
