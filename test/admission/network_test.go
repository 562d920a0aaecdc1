package admission_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cli/adopt"
)

// withNetwork draws what carries the connections between Pods. podlease cannot see that.
func (w world) withNetwork(t *trial) world {
	w.network = t.pick("network", "", "cilium", "linkerd", "ambient")
	return w
}

// hopWorks reports whether a standby reaches each peer port.
func (w world) hopWorks() bool {
	standby, active := w.pod("standby"), w.pod("active")
	return !slices.ContainsFunc(standby.routes, func(r route) bool { return !w.connectsPeers(standby, active, r) })
}

// The manual's policy opens all that a workload needs, and neither the webhook nor adopt says otherwise.
func TestTheManualsPolicySuffices(t *testing.T) {
	t.Parallel()
	search{cases: 60, needs: []string{"forwarder"}}.run(t, func(t *trial) {
		s := generate(t).withMode(t)
		s.policy = "manual"
		w := s.build().withNetwork(t)
		if len(w.pod("active").routes) > 0 {
			t.meet("forwarder")
		}

		if !w.hopWorks() || !w.reachesRedis() || !w.admitsAPIServer() {
			t.fail("the policy closes a port of podlease", "hop %t, Redis %t, API server %t",
				w.hopWorks(), w.reachesRedis(), w.admitsAPIServer())
		}
		failures := w.failures(true)
		closed := slices.ContainsFunc(w.clients, func(u user) bool { return failures[u].byPolicy() && !u.scraped })
		if closed {
			t.fail("the policy shuts clients out", "%v", failures)
		}
		said := fmt.Sprint(w.create(), w.plan(adopt.Wish{Check: true}).Warnings)
		if strings.Contains(said, "no NetworkPolicy lets") || strings.Contains(said, "its clients fail") {
			t.fail("podlease objects", "%s", said)
		}
	})
}

// If adopt opens the hop between Pods, it does so in each network, only for the workload's own Pods, and not
// for all ports.
func TestAdoptOpensTheHop(t *testing.T) {
	t.Parallel()
	search{cases: 30, needs: []string{"opened"}}.run(t, func(t *trial) {
		s := generate(t)
		s.policy = t.pick("policy", "name", "number", "any-port")
		before := s.build().withNetwork(t)
		after := before.follow(t, before.plan(adopt.Wish{Mode: "server"}).Steps)
		active := after.pod("active")
		if len(active.routes) == 0 {
			return
		}
		t.meet("opened")

		if !after.hopWorks() {
			t.fail("the hop stays closed", "%v", after.policies)
		}
		opens := func(other party, number int32) bool {
			port := active.portAt(number, tcp)
			return after.allows(active, ingress, other, port) && !before.allows(active, ingress, other, port)
		}
		if opens(active.party(), 22) || opens(frontend, 4143) {
			t.fail("adopt opens too much", "%v", after.policies)
		}
	})
}

// The webhook names an ipBlock if, and only if, the hop depends on it.
func TestAHopByAddressIsNamed(t *testing.T) {
	t.Parallel()
	search{cases: 100, needs: []string{"by address"}}.run(t, func(t *trial) {
		s := generate(t).withMode(t)
		s.namespaceEgress = t.pick("namespaceEgress", "addresses", "addresses", "")
		w := s.build()
		cilium := w
		cilium.network = "cilium"
		if !w.hopWorks() {
			return
		}
		byAddress := !cilium.hopWorks()
		if byAddress {
			t.meet("by address")
		}
		if v := w.create(); strings.Contains(v.warnings, "ipBlock") != byAddress {
			t.fail(fmt.Sprint("the hop needs an ipBlock: ", byAddress), "%s", v.warnings)
		}
	})
}

// The webhook and adopt warn if, and only if, a policy cuts the sidecar off. They refuse nothing for that.
func TestAClosedPortOfTheSidecarIsNamed(t *testing.T) {
	t.Parallel()
	search{cases: 80, needs: []string{"Redis closed", "Redis open", "8484 closed"}}.run(t, func(t *trial) {
		const aboutRedis = "reach the Redis nodes at port"
		w := generate(t).withMode(t).build()
		if w.inject().Refusal != nil {
			return
		}
		v, check := w.create(), w.plan(adopt.Wish{Check: true})
		closed := !w.reachesRedis()
		t.meet(map[bool]string{true: "Redis closed", false: "Redis open"}[closed])

		if strings.Contains(v.warnings, aboutRedis) != closed {
			t.fail(fmt.Sprint("the webhook errs, Redis closed: ", closed), "%s", v.warnings)
		}
		// adopt does not know podlease's namespace, so a rule for any other one may be meant for it.
		mayBeMeant := t.drawn.includes("egress=database") || t.drawn.includes("namespaceEgress=dns-pods")
		warned := strings.Contains(fmt.Sprint(check.Warnings), aboutRedis)
		if warned != closed && (warned || !mayBeMeant) {
			t.fail(fmt.Sprint("adopt --check errs, Redis closed: ", closed), "%q", check.Warnings)
		}
		if strings.Contains(fmt.Sprint(v.refusal, check.Blockers), aboutRedis) {
			t.fail("Redis causes a refusal", "%s\n%q", v.refusal, check.Blockers)
		}

		if !w.admitsAPIServer() {
			t.meet("8484 closed")
		}
		if strings.Contains(fmt.Sprint(check.Warnings), "8484") == w.admitsAPIServer() {
			t.fail(fmt.Sprint("adopt errs, 8484 open: ", w.admitsAPIServer()), "%q", check.Warnings)
		}
	})
}
