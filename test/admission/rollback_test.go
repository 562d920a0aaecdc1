package admission_test

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// harmAndCure draws a release with a hostPort at the forwarder, or with a Service that undoes its gating, and
// a release without that harm. It also returns the first one without podlease.
func harmAndCure(t *trial) (harmful, cured, plain world) {
	s := generate(t)
	s.replicas, s.policy, s.namespacePolicy, s.namespaceEgress = "2", "", "", ""
	gates := t.pick("harm", "hostPort", "hostPort", "unready") == "unready"
	if gates {
		s.mode, s.service, s.strategy = "ask", "unready", "other"
	} else {
		s.mode, s.hostPort, s.entry, s.target = "server", "2525", "http", "name"
		s.service, s.second, s.proxy, s.scraped = "address", "", "", ""
	}
	s = s.forwarding("")
	next := s
	next.selector = "role"
	next.mode = t.pick("cure", "worker", "ask")
	harmful, cured = s.build(), next.build()
	if gates {
		harmful.template.Annotations["podlease.io/readiness"] = "active"
	}
	s.mode = ""
	return harmful, cured, s.build()
}

// A stored workload can undo a remedy, whatever Kubernetes has kept of its history. If that shows that the write
// is no rollback, the write is refused.
func TestARollbackUndoesARemedy(t *testing.T) {
	t.Parallel()
	type history = map[int64]corev1.PodTemplateSpec
	needs := []string{"rollback, hostPort", "rollback, unready", "new harm, hostPort", "new harm, unready"}
	search{cases: 200, needs: needs}.run(t, func(t *trial) {
		harmful, stored, plain := harmAndCure(t)
		accepted := harmful.clone()
		accepted.template.Annotations["podlease.io/accept"] += ",hostPort/2525"
		harm := "hostPort"
		if t.drawn.includes("harm=unready") {
			harm = "unready"
			accepted.template.Annotations["podlease.io/readiness"] = "participating"
		}
		isOnlyHarm := harmful.create().refusal != "" && accepted.create().refusal == ""
		if !isOnlyHarm || stored.create().refusal != "" || harmful.inject().Refusal != nil {
			return
		}

		isRollback := true
		switch t.pick("history", "whole", "none", "restarted", "unread", "without it", "adopted", "adopting") {
		case "whole":
			stored.revisions = history{1: harmful.template, 2: stored.template}
		case "none":
			stored.revisions = history{2: stored.template}
		case "restarted":
			stored.revisions = history{2: stored.template, 3: stored.template}
		case "unread":
			stored.revisionsError = errors.New("forbidden")
		case "without it":
			stored.revisions, isRollback = history{1: stored.template}, false
		case "adopted":
			stored.revisions, isRollback = history{20: plain.template, 21: stored.template}, false
		case "adopting":
			stored, isRollback = plain, false
			stored.revisions = history{20: plain.template}
		}

		v := stored.apply(harmful, "helm")
		switch {
		case isRollback && (v.refusal != "" || v.warnings == ""):
			t.fail("the rollback gets no mere warning", "%s", v.refusal)
		case isRollback:
			t.meet("rollback, " + harm)
		case v.refusal == "":
			t.fail("a new harm is accepted", "%s", v.warnings)
		default:
			t.meet("new harm, " + harm)
		}
	})
}
