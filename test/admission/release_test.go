package admission_test

import (
	"maps"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

type write int

const (
	policies write = iota
	services
	workload
	dryRun // of the workload
)

// orders has the sequence of each tool's writes. All of them delete old objects only at the end.
var orders = map[string][]write{
	"helm":           {policies, services, workload},
	"flux":           {dryRun, services, workload, policies},
	"service-first":  {services, workload, policies},
	"workload-first": {workload, services, policies},
}

// apply writes a release in a tool's order, and returns the last verdict. It stops at a refusal.
func (w world) apply(next world, order string) (v verdict) {
	if order == "flux" {
		next.labels = map[string]string{"kustomize.toolkit.fluxcd.io/name": "apps"}
	}
	for _, kind := range orders[order] {
		switch kind {
		case policies:
			w.policies = applied(w.policies, next.policies)
		case services:
			w.services = applied(w.services, next.services)
		case workload, dryRun:
			v = w.review(next, kind == dryRun)
		}
		if v.refusal != "" {
			break
		}
	}
	return v
}

func applied[T metav1.Object](stored, written []T) []T {
	replaced := func(old T) bool {
		return slices.ContainsFunc(written, func(o T) bool { return o.GetName() == old.GetName() })
	}
	return append(slices.DeleteFunc(slices.Clone(stored), replaced), written...)
}

// sameMode reports whether the standbys of two worlds treat clients alike.
func sameMode(a, b world) bool {
	p, q := a.pod("standby"), b.pod("standby")
	return p.runsApp == q.runsApp && p.ready == q.ready && (len(p.routes) > 0) == (len(q.routes) > 0)
}

// The webhook refuses no release, unless it changes the mode or adds the first standby. It warns of one
// that cuts a client off, if it can see all of it.
func TestAReleaseIsWhole(t *testing.T) {
	t.Parallel()
	search{cases: 600, exceptions: guesses, needs: []string{"same mode"}}.run(t, func(t *trial) {
		before, after := generate(t).withMode(t).release(t)
		order := t.pick("order", "helm", "helm", "flux", "flux", "service-first", "workload-first")
		stored, next := before.build(), after.build()
		podsRun := stored.inject().Refusal == nil && next.inject().Refusal == nil
		if !podsRun || !sameMode(stored, next) || stored.replicas != next.replicas {
			return
		}
		t.meet("same mode")

		v := stored.apply(next, order)
		if v.refusal != "" {
			t.fail("the release is refused", "%s", v.refusal)
		}

		failedAnyway := stored.failures(true)
		maps.Copy(failedAnyway, after.withoutMode())
		for _, h := range next.harmsSince(failedAnyway, true) {
			t.meet("harmful")
			if order == "helm" && !h.namedIn(v.warnings) {
				t.fail("no warning, although "+string(h.why), "the %s clients of Service %s\n%s", h.purpose, h.service, v.warnings)
			}
		}
	})
}

// Flux writes a policy after its workload, so a refusal for the stored policies would block a right commit
// for ever.
func TestFluxBringsAServerWithItsPolicy(t *testing.T) {
	t.Parallel()
	search{cases: 100, needs: []string{"right"}}.run(t, func(t *trial) {
		s := generate(t).withMode(t)
		plain := s
		plain.mode = ""
		s.policy = "complete"
		stored, next := plain.build(), s.build()
		if t.pick("first", "", "installation") != "" {
			stored = world{}
			s.addNamespacePolicy(&stored)
		}
		if next.create().refusal != "" {
			return
		}
		t.meet("right")
		if v := stored.apply(next, "flux"); refusesPolicy(v) {
			t.fail("the commit is refused", "%s", v.refusal)
		}
	})
}
