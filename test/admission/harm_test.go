package admission_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func refusesPolicy(v verdict) bool { return strings.Contains(v.refusal, "service/networking.k8s.io") }

// expectRefusalFor fails unless the refusal names each harm. Another cause does not count, because the owner
// may cure that one alone. A low port fails only with some runtimes, so a warning suffices for it.
func (t *trial) expectRefusalFor(harms []harm, v verdict) {
	for _, h := range harms {
		warnedOfLowPort := h.why == lowPort && h.namedIn(v.warnings)
		if !h.namedIn(v.refusal) && !warnedOfLowPort {
			t.fail("not refused, although "+string(h.why), "the %s clients of Service %q\nrefusal: %s\nwarnings: %s",
				h.purpose, h.service, v.refusal, v.warnings)
		}
	}
}

// The webhook refuses a new workload that cuts a client off.
func TestHarmHasAName(t *testing.T) {
	t.Parallel()
	search{cases: 500, exceptions: slices.Concat(guesses, onlyWarned), needs: []string{"harmful"}}.run(t, func(t *trial) {
		s := generate(t).withMode(t)
		w := s.build()
		if harms := w.harmsSince(s.withoutMode(), true); len(harms) > 0 {
			t.meet("harmful")
			t.expectRefusalFor(harms, w.create())
		}
	})
}

// At the number of a proxy, the proxy listens, and not the forwarder. Few set-ups of TestHarmHasAName have that.
func TestABypassedForwarderIsRefused(t *testing.T) {
	t.Parallel()
	search{cases: 30, exceptions: slices.Concat(guesses, onlyWarned), needs: []string{"harmful"}}.run(t, func(t *trial) {
		s := generate(t)
		s.mode, s.forward, s.proxy, s.target = "server", "listed", "nginx", "number"
		s.second, s.metrics, s.governing = "", "", "absent" // no client reaches the app directly
		s.service = t.pick("service", "address", "address", "headless", "unready", "local")
		w := s.build()
		if harms := w.harmsSince(s.withoutMode(), true); len(harms) > 0 {
			t.meet("harmful")
			t.expectRefusalFor(harms, w.create())
		}
	})
}

// The webhook refuses the first standby if that cuts a client off.
func TestAHarmfulStandbyIsRefused(t *testing.T) {
	t.Parallel()
	exceptions := slices.Concat(guesses, onlyWarned, refusedEarlier)
	search{cases: 150, exceptions: exceptions, needs: []string{"harmful"}}.run(t, func(t *trial) {
		s := generate(t).withMode(t)
		s.replicas = "1"
		one := s.build()
		two := one.clone()
		two.replicas = 2
		if harms := two.harmsSince(one.failures(false), true); len(harms) > 0 && s.kind != "DaemonSet" {
			t.meet("harmful")
			t.expectRefusalFor(harms, one.review(two, false))
		}
	})
}

// A refusal for a Service needs a client that fails there, or a scrape that counts twice.
func TestAServiceRefusesOnlyForItsClients(t *testing.T) {
	t.Parallel()
	search{cases: 200, exceptions: takenForClients, needs: []string{"refused"}}.run(t, func(t *trial) {
		w := generate(t).withMode(t).build()
		w.policies = nil // a closed port would hide each other failure
		refusal, failures := w.create().refusal, w.failures(true)
		for _, s := range w.services {
			if !(harm{user: user{service: s.Name}}).namedIn(refusal) {
				continue
			}
			t.meet("refused")
			fails := func(u user) bool {
				return u.service == s.Name && failures[u] != "" && (!u.scraped || failures[u] != refused)
			}
			if !slices.ContainsFunc(w.clients, fails) {
				t.fail("the refusal is needless", "Service %s\n%s", s.Name, refusal)
			}
		}
	})
}

// A refusal for a policy needs a port that the forwarder lacks.
func TestAPolicyRefusesOnlyWhatTheModeMakesWorse(t *testing.T) {
	t.Parallel()
	search{cases: 200, needs: []string{"refused"}}.run(t, func(t *trial) {
		s := generate(t).withMode(t)
		w := s.build()
		v := w.create()
		if !refusesPolicy(v) {
			return
		}
		t.meet("refused")

		before := s.withoutMode()
		newlyClosed := false
		for u, why := range w.failures(true) {
			newlyClosed = newlyClosed || (why == portClosed && before[u] == "")
		}
		admitsNobody := s.policy == "" && s.namespacePolicy == "deny-all"
		madeWorse := !w.hopWorks() || newlyClosed
		if admitsNobody || !madeWorse {
			t.fail("the refusal is needless", "%s", v.refusal)
		}
	})
}

// longestWord is the kernel's limit for one argument or variable, without its final zero.
const longestWord = 128<<10 - 1

// withScript gives the app a long script in a hook or in a startup probe.
func (w world) withScript(t *trial) world {
	line := t.pick("line", "true;", "/bin/$A;", "λλλλ;")
	size := number(t.pick("kibibytes", "1", "40", "60", "90", "127")) << 10
	script := &corev1.ExecAction{Command: []string{"sh", "-c", strings.Repeat(line, int(size)/len(line))}}
	app := &w.template.Spec.Containers[0]
	if t.pick("scriptIn", "hook", "hook", "startupProbe") == "hook" {
		app.Lifecycle = &corev1.Lifecycle{PostStart: &corev1.LifecycleHandler{Exec: script}}
	} else {
		app.StartupProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{Exec: script}}
	}
	return w
}

// The kernel starts the Pod of an accepted workload.
func TestAnAcceptedScriptStarts(t *testing.T) {
	t.Parallel()
	search{cases: 20, needs: []string{"accepted"}}.run(t, func(t *trial) {
		w := plainWorker().build().withScript(t)
		if w.create().refusal != "" {
			return
		}
		t.meet("accepted")
		for _, e := range w.inject().Pod.Spec.Containers[0].Env {
			if length := len(e.Name + "=" + e.Value); length > longestWord {
				t.fail("the kernel refuses a variable", "%s has %d bytes", e.Name, length)
			}
		}
	})
}

// plainWorker is the set-up with the fewest choices that the webhook accepts.
func plainWorker() setup {
	t := &trial{given: parseChoices("selector=role"), drawn: choices{}}
	return generate(t).withMode(t)
}
