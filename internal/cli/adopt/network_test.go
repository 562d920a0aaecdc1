package adopt_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cli/adopt"
)

// withPolicies returns a server whose Service will move to the forwarder's port, and count copies of a
// policy. In each copy, its number replaces the word NUMBER.
func withPolicies(t *testing.T, count int, policy string) adopt.Facts {
	t.Helper()
	documents := []string{`
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders, namespace: shop}
spec:
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec: {containers: [{name: app, image: orders, command: [/orders], ports: [{name: http, containerPort: 8080}]}]}`, `
apiVersion: v1
kind: Service
metadata: {name: orders, namespace: shop}
spec: {selector: {app: orders}, ports: [{port: 80, targetPort: http}]}`}
	for n := range count {
		documents = append(documents, strings.ReplaceAll(policy, "NUMBER", fmt.Sprint(n)))
	}

	facts := factsOf(t, strings.Join(documents, "\n---\n"))
	objects := facts.Beside
	facts.Beside = nil
	for _, o := range objects {
		if o.GetNamespace() == "shop" {
			facts.Beside = append(facts.Beside, o)
		} else {
			facts.Elsewhere = append(facts.Elsewhere, o)
		}
	}
	return facts
}

func networkPolicy(namespace, spec string) string {
	return fmt.Sprintf("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, "+
		"metadata: {name: p-NUMBER, namespace: %s}, spec: {%s}}", namespace, spec)
}

// Allocations stand for the work, because each comparison of two rules or selectors needs some.
func TestWorkGrowsWithTheNumberOfPolicies(t *testing.T) {
	const (
		client  = "podSelector: {matchLabels: {app: client-NUMBER}}"
		egress  = "policyTypes: [Egress], egress: [{to: [{namespaceSelector: {}}], ports: [{port: 8080}]}]"
		ingress = "ingress: [{from: [{" + client + "}], ports: [{port: 8080}]}]"
		few     = 25
		factor  = 8
	)
	for name, policy := range map[string]string{
		"egress of clients in other namespaces":    networkPolicy("web-NUMBER", egress),
		"egress of clients in one other namespace": networkPolicy("web", client+", "+egress),
		"egress of clients in the app's namespace": networkPolicy("shop", client+", "+egress),
		"egress of the app":                        networkPolicy("shop", egress),
		"ingress of the app":                       networkPolicy("shop", ingress),
	} {
		work := func(count int) float64 {
			facts := withPolicies(t, count, policy)
			return testing.AllocsPerRun(1, func() { adopt.Decide(facts, adopt.Wish{}) })
		}
		if small, large := work(few), work(factor*few); large > 1.25*factor*small {
			t.Errorf("%s: %d policies take %.0f allocations, and %d take %.0f; want about %d times as many",
				name, few, small, factor*few, large, factor)
		}
	}
}

func TestListsOfPoliciesEnd(t *testing.T) {
	const cilium = "{apiVersion: cilium.io/v2, kind: CiliumNetworkPolicy, metadata: {name: p-NUMBER, namespace: shop}}"
	for policy, want := range map[string]string{
		cilium: "CiliumNetworkPolicy p-19 and 3 more: if such a policy",
		networkPolicy("shop", "policyTypes: [Egress]"): "p-19 and 3 more limits their egress",
	} {
		plan := adopt.Decide(withPolicies(t, 23, policy), adopt.Wish{})
		texts := plan.Warnings
		for _, step := range plan.Steps {
			texts = append(texts, step.Text)
		}
		if !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, want) }) {
			t.Errorf("the plan says %q, want %q", texts, want)
		}
	}
}
