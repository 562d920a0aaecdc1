package sidebyside_test

import "time"

// gatedRow runs alone, because its result is a few syncs of the kubelet and of kube-proxy. Without podlease, only
// one replica with Recreate keeps two apps apart.
func gatedRow(name, event string, do func(*side), limit bound, patches ...string) row {
	return row{
		name: name, event: event, manifest: "gated.yaml", patches: patches,
		controlPatches: []string{"replicas: 1, minReadySeconds: 0, strategy: {type: Recreate, rollingUpdate: null}"},
		client:         get("/").every(50 * time.Millisecond), start: (*side).rolledOutWithGating,
		do: func(s *side) {
			do(s)
			s.rolledOutWithGating()
		},
		bound: limit, alone: true,
	}
}

// rolledOutWithGating is like rolledOut. kubectl rollout status would wait for the standby to be Ready.
func (s *side) rolledOutWithGating() {
	if !s.withPodlease {
		s.rolledOut()
		return
	}
	s.run(s.cluster.tool, "wait", s.workload.String(), "--namespace", s.namespace)
}

func startRestart(s *side) { s.kubectl("rollout", "restart", s.workload.String()) }

func deleteActivePod(s *side) { s.kubectl("delete", "pod", s.holder()) }

var twoSyncs = bound{requests: 20, idle: time.Second, why: "kube-proxy changes its rules once a second"}

// These rows check what readiness gating costs.
var _ = add(
	gatedRow("gated-step-down", "step-down of a gated nginx; the control deletes its only Pod", stepDown, twoSyncs),
	gatedRow("gated-delete", "deletion of a gated nginx; the control is one replica", deleteActivePod, twoSyncs),
	gatedRow("gated-rollout", "rollout of a gated nginx; the control is one replica with `Recreate`", startRestart,
		bound{requests: 40, idle: 2 * time.Second, why: "a readiness gate opens only in the kubelet's next sync"}),
	gatedRow("gated-rollout-no-min-ready", "the same without `minReadySeconds`", startRestart,
		bound{requests: 240, idle: 12 * time.Second, why: "the new Pod is not Ready during its trial"}, "minReadySeconds: 0"),
)
