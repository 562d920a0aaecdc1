package admission_test

import (
	"maps"
	"slices"
	"strings"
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

// sameMode reports whether the Pods of two worlds start, and their standbys treat clients alike.
func sameMode(a, b world) bool {
	if a.inject().Refusal != nil || b.inject().Refusal != nil {
		return false
	}
	p, q := a.pod("standby"), b.pod("standby")
	return p.runsApp == q.runsApp && p.ready == q.ready && (len(p.routes) > 0) == (len(q.routes) > 0)
}

// The webhook refuses no release, unless it changes the mode, adds the first standby, or forwards a hostPort.
func TestAReleaseIsWhole(t *testing.T) {
	t.Parallel()
	search{cases: 300, needs: []string{"same mode"}}.run(t, func(t *trial) {
		before, after := generate(t).withMode(t).release(t)
		stored, next := before.build(), after.build()
		bringsHostPort := next.pod("active").forwardsHostPort() && !stored.pod("active").forwardsHostPort()
		if !sameMode(stored, next) || stored.replicas != next.replicas || bringsHostPort {
			return
		}
		t.meet("same mode")
		if v := stored.apply(next, pickOrder(t)); v.refusal != "" {
			t.fail("the release is refused", "%s", v.refusal)
		}
	})
}

func pickOrder(t *trial) string {
	return t.pick("order", "helm", "helm", "flux", "flux", "service-first", "workload-first")
}

// The webhook warns of a release that cuts a client off, if it can see all of it, as with Helm.
func TestAHarmfulReleaseIsNamed(t *testing.T) {
	t.Parallel()
	search{cases: 120, exceptions: guesses, needs: []string{"harmful"}}.run(t, func(t *trial) {
		before, after := generate(t).withMode(t).release(t)
		switch t.pick("forgets", "role", "port", "policy") {
		case "role":
			before.selector, after.selector = "role", ""
		case "port":
			after.forward = "main"
		case "policy":
			before.policy, after.policy = "manual", "name"
		}
		stored, next := before.build(), after.build()
		if !sameMode(stored, next) {
			return
		}

		failedAnyway := stored.failures(true)
		maps.Copy(failedAnyway, after.withoutMode())
		harms := next.harmsSince(failedAnyway, true)
		if len(harms) == 0 {
			return
		}
		t.meet("harmful")
		v := stored.apply(next, "helm")
		for _, h := range harms {
			if !h.namedIn(v.warnings + "\n" + v.refusal) {
				t.fail("no warning, although "+string(h.why), "the %s clients of Service %s\n%s", h.purpose, h.service, v.warnings)
			}
		}
	})
}

// annotationUpdate draws a stored workload with a standby, and an update of only its annotations.
func annotationUpdate(t *trial) (stored, next world) {
	s := generate(t)
	s.replicas, s.second = "2", t.pick("second", "", "grpc", "grpc", "grpc", "grpc", "unnamed")
	s.mode = t.pick("mode", "server", "server", "server", "server", "ask")
	s.policy = t.pick("policy", "", "", "complete", "manual")
	s.namespacePolicy, s.namespaceEgress = "", t.pick("namespaceEgress", append(make([]string, 20), "deny", "https")...)
	s.hostPort = t.pick("hostPort", append(make([]string, 20), "2525")...)
	s = s.forwarding(t.pick("forward", "", "listed", "listed", "main"))
	stored = s.build()
	next = stored.clone()
	next.template.Annotations = s.annotate(t).build().template.Annotations
	return stored, next
}

// No Service changes with an update of only the mode or the forwarded ports. So the webhook refuses it for its
// harm, as it refuses a new workload.
func TestAHarmfulAnnotationIsRefused(t *testing.T) {
	t.Parallel()
	exceptions := slices.Concat(guesses, onlyWarned)
	search{cases: 300, exceptions: exceptions, needs: []string{"harmful list", "harmful mode"}}.run(t, func(t *trial) {
		stored, next := annotationUpdate(t)
		harms := next.harmsSince(stored.failures(true), true)
		if len(harms) == 0 || stored.create().refusal != "" {
			return
		}
		t.meet(map[bool]string{true: "harmful list", false: "harmful mode"}[sameMode(stored, next)])
		t.expectRefusalFor(harms, stored.review(next, false))
	})
}

// kustomize writes a policy after its workload. Behind a policy that denies all egress, that is no refusal.
// Behind any other one, the refusal says to apply again.
func TestKustomizeBringsAServerWithItsPolicy(t *testing.T) {
	t.Parallel()
	search{cases: 100, needs: []string{"egress denied", "refused"}}.run(t, func(t *trial) {
		s := generate(t)
		s.mode, s.policy = "server", "manual"
		s.namespacePolicy = t.pick("namespacePolicy", "", "monitoring", "monitoring", "deny-all")
		s.namespaceEgress = t.pick("namespaceEgress", "", "", "deny", "dns", "dns-pods", "https")
		s = s.forwarding("")
		var empty world
		s.addNamespacePolicies(&empty)
		next := s.build()
		if next.create().refusal != "" {
			return
		}

		v := empty.apply(next, "service-first")
		if t.drawn.includes("namespaceEgress=deny|dns|dns-pods") {
			t.meet("egress denied")
			if v.refusal != "" {
				t.fail("the commit is refused", "%s", v.refusal)
			}
		}
		if v.refusal != "" {
			t.meet("refused")
			if !strings.Contains(v.refusal, "apply them again") {
				t.fail("the refusal does not say to apply again", "%s", v.refusal)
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
			s.addNamespacePolicies(&stored)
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
