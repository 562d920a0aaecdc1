package advice_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/admission/advice"
)

// Flux dry-runs all objects of a commit before it writes one, so a dry run sees the old Services and policies.
func TestADryRunOnlyWarnsIfAnotherObjectCanCureTheProblem(t *testing.T) {
	worker := shape{spec: two}.workload(t, "mode: worker")
	misspelt := shape{spec: two}.workload(t, "mode: worker", "lokc: shop/orders")
	server, _ := advice.AsWorkload(wrappedServer())
	for name, c := range map[string]struct {
		written advice.Workload
		cluster advice.Cluster
		warning string // empty if the dry run is refused too
	}{
		"a Service leads to standbys": {worker, serviceTo("8080"), "unless a Service changes first"},
		"a policy closes the ports": {
			server, withPolicies(t, serviceTo("http"), "{ingress: [{ports: [{port: 8080}]}]}"),
			"unless a NetworkPolicy changes first",
		},
		"the workload has a misspelt key": {written: misspelt},
	} {
		for _, dryRun := range []bool{false, true} {
			c.cluster.Write = advice.Write{Written: c.written, DryRun: dryRun}
			got := advice.CheckOffline(c.written, c.cluster, advice.Apply).Findings

			onlyWarns := dryRun && c.warning != ""
			refused := slices.ContainsFunc(got, func(f advice.Finding) bool { return f.Severity == advice.Refusal })
			if refused == onlyWarns {
				t.Errorf("%s, dry run %v: refused is %v: %q", name, dryRun, refused, got)
			}
			warns := func(f advice.Finding) bool { return strings.Contains(f.Problem, c.warning) }
			if onlyWarns && !slices.ContainsFunc(got, warns) {
				t.Errorf("%s: got %q, want a warning with %q", name, got, c.warning)
			}
		}
	}
}
