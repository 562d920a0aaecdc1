package sidebyside_test

import (
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// Without podlease, a Pod needs this hook to get no new connections after its signal.
var sleepHook = container("lifecycle: {preStop: {sleep: {seconds: 3}}}")

var (
	withoutMode = `template: {metadata: {annotations: {
		podlease.io/mode: null, podlease.io/inject: "true", podlease.io/forward: http}}}`
	slowOnlyPod = []string{"replicas: 1", podSpec("terminationGracePeriodSeconds: 60"),
		container(`env: [{name: START, value: "20"}], lifecycle: {preStop: {sleep: {seconds: 40}}}`)}
	longRequests = get("/6").every(500 * time.Millisecond).within(30 * time.Second)

	oneAfterAnother = bound{idle: 8 * time.Second, why: "new requests wait for the old app's last one"}
	newForwarder    = bound{requests: 30, idle: 5 * time.Second, why: "a Pod starts and stops two more containers"}
)

// abruptRow has an app that exits at once at its signal. Only the sleep of its hook lets a request finish.
func abruptRow(name, event string, do func(*side)) row {
	return row{
		name: "forward-abrupt-" + name, event: event + " of a server that exits at once, with a sleep and requests of 1.5 s",
		manifest: "forwarded.yaml", patches: []string{sleepHook, container(`env: [{name: ABRUPT, value: "1"}]`)},
		client: get("/1.5").every(200 * time.Millisecond).within(30 * time.Second), do: do, bound: oneAfterAnother,
	}
}

// These rows check that the forwarder costs no request.
var _ = add(
	abruptRow("rollout", "rollout", restart),
	abruptRow("step-down", "step-down", stepDown),
	abruptRow("delete", "deletion", deleteHolder),
	row{
		name: "forward-long-delete", event: "deletion without a mode, with requests of 6 s",
		manifest: "forwarded.yaml", patches: []string{withoutMode}, controlPatches: []string{sleepHook}, client: longRequests,
		do: deleteHolder, bound: oneAfterAnother,
	},
	row{
		name: "forward-long-rollout", event: "rollout of a server, with requests of 6 s",
		manifest: "forwarded.yaml", controlPatches: []string{sleepHook}, client: longRequests,
		do: restart, bound: oneAfterAnother,
	},
	row{
		name: "forward-long-step-down", event: "step-down, with requests of 6 s; the control deletes a Pod",
		manifest: "forwarded.yaml", controlPatches: []string{sleepHook}, client: longRequests,
		do: stepDown, bound: oneAfterAnother,
	},
	row{
		name: "forward-unready", event: "deletion of a server; the next command answers 503 for 3 s",
		manifest: "forwarded.yaml", patches: []string{container(`env: [{name: WARM, value: "3"}]`)},
		controlPatches: []string{sleepHook}, client: get("/"), do: deleteHolder,
		bound: bound{idle: 5 * time.Second, why: "requests wait until the command is ready"},
	},
	row{
		name:     "forward-backlog",
		event:    "deletion of a server with three replicas; the app starts in 3 s, and has a listen queue of 5",
		manifest: "forwarded.yaml",
		// The start and the full queue can fail three probes in a row. With two replicas, the Service is
		// then empty, unless the deleted Pod's replacement has started in time.
		patches:        []string{"replicas: 3", container(`env: [{name: START, value: "3"}, {name: BACKLOG, value: "5"}]`)},
		controlPatches: []string{sleepHook}, client: get("/0.01").every(50 * time.Millisecond), do: deleteHolder,
		bound: bound{idle: 5 * time.Second, why: "requests wait until the command listens"},
	},
	row{
		name: "forward-number-stop", event: "rollout behind a Service by number; the app needs 15 s to stop",
		manifest: "forwarded-number.yaml", patches: []string{container(`env: [{name: STOP, value: "15"}]`)},
		client: get("/").within(30 * time.Second), do: restart,
		bound: bound{requests: 3, idle: 18 * time.Second, why: "requests wait for the old app's exit"},
	},
	row{
		name: "forward-number-start", event: "deletion behind a Service by number; the next app starts in 3 s",
		manifest: "forwarded-number.yaml", patches: []string{container(`env: [{name: START, value: "3"}]`)},
		client: get("/").within(30 * time.Second), do: deleteHolder,
		bound: bound{requests: 30, idle: 6 * time.Second, why: "a Pod refuses clients until its app listens"},
	},
	row{
		name: "forward-recreate", event: "`Recreate` of a server",
		manifest: "forwarded.yaml", patches: []string{recreate}, client: get("/"), do: restart,
		alone: true, bound: newForwarder,
	},
	row{
		name: "forward-statefulset", event: "rollout of a StatefulSet of one server",
		manifest: "forwarded-one.yaml", client: get("/"), do: restart, alone: true, bound: newForwarder,
	},
	row{
		name: "forward-evict-one", event: "eviction of a server's only Pod; its hook takes 40 s, and a start 20 s",
		manifest: "forwarded.yaml", patches: slowOnlyPod, client: get("/").within(30 * time.Second), do: evictHolder,
		start: func(s *side) { // until the first Pod has passed its trial, no other Pod is Ready as a standby
			s.rolledOut()
			s.wait(timing.Trial + steady)
		},
		bound: bound{requests: 100, idle: 22 * time.Second, why: "the only Pod is not Ready until its app has started"},
	},
	row{
		name: "forward-evict-one-running", event: "the next row's eviction without a mode",
		manifest: "forwarded.yaml", patches: append([]string{withoutMode}, slowOnlyPod...),
		client: get("/").within(5 * time.Second), do: evictHolder,
		bound: bound{idle: 2500 * time.Millisecond, why: "requests wait for one stop budget"},
	},
)
