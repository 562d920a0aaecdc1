package admission_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	jsonpatch "github.com/evanphx/json-patch/v5"
	appsv1 "k8s.io/api/apps/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/adopt"
)

// The webhook accepts each step of adopt. Afterwards, each client that reached the app still does, or adopt
// has named its Service. The same holds after the optional steps, and after the way back.
func TestAdoptKeepsTheClients(t *testing.T) {
	t.Parallel()
	search{cases: 200, needs: []string{"planned"}}.run(t, func(t *trial) {
		w := generate(t).build()
		plan := w.plan(adopt.Wish{Mode: t.pick("wish", "", "", "worker", "server")})
		if len(plan.Blockers) > 0 {
			t.meet("blocked")
			return
		}
		t.meet("planned")

		before := w.failures(true)
		said := fmt.Sprint(plan.Warnings, plan.Parts)
		follow := func(stage string, steps []adopt.Step) {
			w = w.follow(t, steps)
			if s := w.service(w.shared); s != nil && s.Spec.Selector[roleLabel] != "" {
				t.fail(fmt.Sprintf("after %s, a Service has dropped the other workload", stage), "%s", s.Name)
			}
			for _, h := range w.harmsSince(before, w.hasStandby()) {
				if !h.namedIn(said) {
					t.fail(fmt.Sprintf("after %s, %s", stage, h.why), "the %s clients of Service %s; mode %s, because %s; %v",
						h.purpose, h.service, plan.Mode, plan.Why, w.template.Annotations)
				}
			}
		}

		follow("the steps", plan.Steps)
		for _, p := range problemsOf(w.create().refusal) {
			if w.hasStandby() || !strings.Contains(said, p.text) { // for one replica, a warning suffices
				t.fail("a new cluster refuses the result", "%s", p.text)
			}
		}
		if t.pick("then", "optional", "back") == "back" {
			follow("the way back", plan.WayBack)
		} else {
			follow("the optional steps", plan.Optional)
		}
	})
}

// A Service without clients that also selects another workload blocks no plan, unless the webhook refuses it.
func TestAGuessBlocksNoPlan(t *testing.T) {
	t.Parallel()
	search{cases: 40, needs: []string{"shared"}}.run(t, func(t *trial) {
		s := generate(t)
		s.entry = t.pick("entry", "none", "http")
		s.metrics, s.exporter = t.pick("metrics", "admin", "unnamed", "prom"), "exporter"
		s.metricsService = t.pick("metricsService", "app-stats", "app-metrics")
		s.shared = ""
		alone := s.build()
		s.shared = t.pick("shared", "metrics", "metrics", "governing")
		w, wish := s.build(), adopt.Wish{Mode: t.pick("wish", "", "worker")}
		s.mode = "worker"
		refused := harm{user: user{service: w.shared}}.namedIn(s.build().create().refusal)
		if w.neighbour == nil || refused || len(alone.plan(wish).Blockers) > 0 {
			return
		}
		t.meet("shared")
		if blockers := w.plan(wish).Blockers; len(blockers) > 0 {
			t.fail("the shared Service blocks the plan", "%q", blockers)
		}
	})
}

// withImage draws the app's command, and the stop signal of its image.
func (w world) withImage(t *trial) world {
	w.stopSignal = t.pick("imageSignal", "", "SIGQUIT", "SIGUSR1", "SIGINT")
	w.template.Spec.Containers[0].Command = []string{t.pick("command", "/app", "nginx", "php")}
	return w
}

// The check in a pipeline has no --stop-signal. It passes after the steps, with the image's signal or with TERM.
func TestCheckPassesThePlannedSignal(t *testing.T) {
	t.Parallel()
	search{cases: 20, needs: []string{"planned"}}.run(t, func(t *trial) {
		w := generate(t).build().withImage(t)
		plan := w.plan(adopt.Wish{Mode: "worker", StopSignal: t.pick("signal", "", "TERM")})
		if len(plan.Blockers) > 0 {
			return
		}
		t.meet("planned")
		blockers := w.follow(t, plan.Steps).plan(adopt.Wish{Check: true}).Blockers
		if strings.Contains(fmt.Sprint(blockers), "stop signal") {
			t.fail("the check fails", "%q", blockers)
		}
	})
}

// plan runs adopt for an owner who accepts the other containers.
func (w world) plan(wish adopt.Wish) adopt.Plan {
	wish.Container = "app"
	wish.Accept = slices.DeleteFunc(slices.Clone(w.parts), func(part string) bool {
		return part == "container/kube-rbac-proxy" // it needs no accept, so adopt would refuse the name
	})
	objects := []metav1.Object{w.workload()}
	for _, s := range w.services {
		objects = append(objects, s)
	}
	for _, p := range w.policies {
		objects = append(objects, p)
	}
	if w.neighbour != nil {
		objects = append(objects, w.neighbour)
	}
	image := []adopt.ImageConfig{{StopSignal: w.stopSignal}}
	return adopt.Decide(adopt.Facts{Workload: objects[0], Beside: objects, Minor: 34, Image: image}, wish)
}

// follow runs the commands of adopt's steps.
func (w world) follow(t *trial, steps []adopt.Step) world {
	for _, step := range steps {
		for _, command := range step.Commands {
			w = w.run(t, command)
		}
	}
	return w
}

// run ignores the commands that only wait, or delete an added policy.
func (w world) run(t *trial, command string) world {
	next := w.clone()
	_, patched, isPatch := strings.Cut(command, " patch ")
	target, _, _ := strings.Cut(patched, " ")
	service, ofService := strings.CutPrefix(target, "service/")

	switch {
	case strings.HasPrefix(command, "echo "):
		policy := &networkingv1.NetworkPolicy{}
		next.policies = append(next.policies, must(policy, json.Unmarshal(quotedIn(command), policy)))
	case ofService:
		*next.service(service) = patch(*w.service(service), quotedIn(patched))
	case isPatch: // a Deployment has all fields that adopt patches
		spec := appsv1.DeploymentSpec{Template: w.template, Replicas: &w.replicas, Strategy: w.strategy}
		spec = patch(appsv1.Deployment{Spec: spec}, quotedIn(patched)).Spec
		next.template, next.replicas, next.strategy = spec.Template, *spec.Replicas, spec.Strategy
		dryRun := strings.HasSuffix(command, "--dry-run=server")
		if v := w.review(next, dryRun); v.refusal != "" {
			t.fail("a step is refused", "%s\n%s", command, v.refusal)
		}
		if dryRun {
			return w
		}
	}
	return next
}

func quotedIn(command string) []byte { return []byte(strings.Split(command, "'")[1]) }

// patch applies a JSON patch or a merge patch.
func patch[T any](object T, body []byte) (result T) {
	text := must(json.Marshal(object))
	if changes, err := jsonpatch.DecodePatch(body); err == nil {
		text = must(changes.Apply(text))
	} else {
		text = must(jsonpatch.MergePatch(text, body))
	}
	must(0, json.Unmarshal(text, &result))
	return result
}

// For a manifest that uses podlease, adopt --check fails if the webhook would refuse it for a policy.
func TestCheckFindsEachRefusalForAPolicy(t *testing.T) {
	t.Parallel()
	search{cases: 150, needs: []string{"refused"}}.run(t, func(t *trial) {
		w := generate(t).withMode(t).build()
		if !refusesPolicy(w.create()) {
			return
		}
		t.meet("refused")
		if plan := w.plan(adopt.Wish{Check: true}); !strings.Contains(fmt.Sprint(plan.Blockers), "NetworkPolic") {
			t.fail("adopt --check misses the policy", "blockers: %q", plan.Blockers)
		}
	})
}
