package advice_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func wrappedServer() *appsv1.Deployment {
	d := forwarding("on-loss", "exec")
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: d.Spec.Template.Labels}
	return d
}

func parse[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), &value); err != nil {
		t.Fatal(text, err)
	}
	return value
}

// withPolicies adds policies with these specs and the names p0, p1 and so on.
func withPolicies(t *testing.T, c advice.Cluster, specs ...string) advice.Cluster {
	t.Helper()
	for n, spec := range specs {
		c.Policies = append(c.Policies, &networkingv1.NetworkPolicy{
			ObjectMeta: metav1.ObjectMeta{Namespace: named.Namespace, Name: fmt.Sprint("p", n)},
			Spec:       parse[networkingv1.NetworkPolicySpec](t, spec),
		})
	}
	return c
}

func TestClientsNeedThePortToWhichTheirServiceLeads(t *testing.T) {
	headless, onHost := serviceTo("http"), wrappedServer()
	headless.Services[0].Spec.ClusterIP = corev1.ClusterIPNone
	onHost.Spec.Template.Spec.Containers[0].Ports[0].HostPort = 80
	for name, c := range map[string]struct {
		workload *appsv1.Deployment
		cluster  advice.Cluster
		want     []int32
	}{
		"by number":    {wrappedServer(), serviceTo("8080"), []int32{8080, 29442}},
		"by name":      {wrappedServer(), serviceTo("http"), []int32{28442, 29442}},
		"another name": {wrappedServer(), serviceTo("alias"), []int32{8080, 29442}},
		"headless":     {wrappedServer(), headless, []int32{8080, 29442}},
		"a hostPort":   {onHost, serviceTo("8080"), []int32{8080, 28442, 29442}},
		"no Service":   {wrappedServer(), advice.Cluster{}, []int32{8080, 28442, 29442}},
		"no forwarder": {deployment(1, nil), serviceTo("8080"), nil},
	} {
		w, _ := advice.AsWorkload(c.workload)
		injected := advice.CheckOffline(w, c.cluster, advice.Adopt).Pod
		for kind, pod := range map[string]*corev1.Pod{"template": w.Pod, "Pod": injected} {
			var got []int32
			for _, port := range c.cluster.NeededPorts(podplan.OutlineOf(pod)) {
				got = append(got, port.Number)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s, of the %s: ports %v, want %v", name, kind, got, c.want)
			}
		}
	}
}

func aboutClients(w advice.Workload, c advice.Cluster) []advice.Finding {
	return slices.DeleteFunc(w.Findings(c, advice.Adopt), func(f advice.Finding) bool {
		return f.Kind == podplan.PeerPortClosed || f.Kind == "status-port-closed"
	})
}

func TestPolicyThatOmitsAPortIsNamed(t *testing.T) {
	in := func(client, port string) string {
		return fmt.Sprintf("{ingress: [{from: [{podSelector: {matchLabels: {app: %s}}}], ports: [{port: %s}]}]}",
			client, port)
	}
	const out = "{podSelector: {matchLabels: {app: web}}, policyTypes: [Egress], egress: [{ports: [{port: %s}]}]}"
	const closed, omits = podplan.ClientPortClosed, podplan.PolicyOmitsPort
	for name, c := range map[string]struct {
		target   string
		policies []string
		kind     podplan.FindingKind
		text     string
	}{
		"both by name": {target: "http", policies: []string{in("web", "http")}},
		"all ports":    {target: "8080", policies: []string{in("web", "http"), "{ingress: [{}]}"}},
		"both numbers": {target: "8080", policies: []string{in("web", "http"), in("web", "8080")}},
		"two rules replace one": {target: "http", policies: []string{in("web", "http"), in("shop", "http"),
			"{ingress: [{from: [{podSelector: {matchLabels: {app: web}}}, {podSelector: {matchLabels: {app: shop}}}], " +
				"ports: [{port: 8080}]}]}"}},
		"the policy by name": {"8080", []string{in("web", "http"), in("web", "28442")}, closed,
			"no NetworkPolicy allows port 8080, to which Service orders leads, so its clients fail"},
		"the Service by name": {"http", []string{in("web", "8080")}, closed,
			"open port 28442 for ingress from the clients of port 8080"},
		"closed before too": {"8080", []string{"{}"}, omits, "no NetworkPolicy allows port 8080"},
		"only some clients": {"http", []string{in("web", "http"), in("monitor", "8080")}, omits,
			`the Ingress rules of NetworkPolicy p1 allow the app's port "http", but not port 28442`},
		"a client's egress": {"http", []string{fmt.Sprintf(out, "8080")}, omits, "the Egress rules of NetworkPolicy p0"},
		"egress by name":    {"http", []string{fmt.Sprintf(out, "http")}, omits, "Cilium before 1.20"},
	} {
		w, _ := advice.AsWorkload(wrappedServer())
		got := aboutClients(w, withPolicies(t, serviceTo(c.target), c.policies...))
		switch {
		case c.kind == "" && len(got) == 0:
		case len(got) != 1 || got[0].Kind != c.kind || !strings.Contains(got[0].String(), c.text):
			t.Errorf("%s: findings %q, want the kind %q with %q", name, got, c.kind, c.text)
		}
	}
}

func TestFindingPromisesOnlyAPolicyThatAdoptPrints(t *testing.T) {
	const (
		promise = "podlease adopt prints such a policy"
		egress  = "{policyTypes: [Egress], egress: [{to: [{namespaceSelector: {}}], ports: [{port: 8080}]}]}"
	)
	for name, c := range map[string]struct{ target, namespace, policy, remedy string }{
		"egress in the app's namespace": {"http", "shop", egress, promise},
		"egress in another namespace":   {"http", "web", egress, "add port 28442 to that rule first"},
		"ingress at the app's port":     {"http", "shop", "{ingress: [{ports: [{port: 8080}]}]}", promise},
		"ingress only at the forwarder's port": {
			"8080", "shop", "{ingress: [{ports: [{port: 28442}, {port: 29442}]}]}", "allow the same clients at port 8080"},
	} {
		cluster := withPolicies(t, serviceTo(c.target), c.policy)
		cluster.Policies[0].Namespace = c.namespace
		w, _ := advice.AsWorkload(wrappedServer())
		got := aboutClients(w, cluster)
		if len(got) != 1 || !strings.HasSuffix(got[0].Remedies[0].Text, c.remedy) {
			t.Errorf("%s: findings %q, want one that ends with %q", name, got, c.remedy)
		}
		if printed := len(w.MissingPolicies(cluster)) > 0; printed != (c.remedy == promise) {
			t.Errorf("%s: adopt prints a policy: %t, but the remedy is %q", name, printed, c.remedy)
		}
	}
}

func TestMeshThatKnowsTheAppsNumberIsNamed(t *testing.T) {
	linkerd, consul := wrappedServer(), wrappedServer()
	linkerd.Spec.Template.Annotations["linkerd.io/inject"] = "enabled"
	expectFinding(t, linkerd, serviceTo("8080"), "default policy", "give port 8080 a Server")
	expectFinding(t, linkerd, serviceTo("http"))
	set := consul.Spec.Template.Annotations
	set["consul.hashicorp.com/connect-inject"], set["consul.hashicorp.com/connect-service-port"] = "true", "8080"
	expectFinding(t, consul, serviceTo("http"), "requests to a standby fail", `write "http"`)
	set["consul.hashicorp.com/connect-service-port"] = "http"
	expectFinding(t, consul, serviceTo("http"))
}

// connects is the test's own reading of NetworkPolicies, for Pods of one namespace.
func connects(policies []*networkingv1.NetworkPolicy, from, to *corev1.Pod, port int32) bool {
	selects := func(s *metav1.LabelSelector, pod *corev1.Pod) bool {
		selector, _ := metav1.LabelSelectorAsSelector(s)
		return selector.Matches(labels.Set(pod.Labels))
	}
	permits := func(peers []networkingv1.NetworkPolicyPeer, ports []networkingv1.NetworkPolicyPort, pod *corev1.Pod) bool {
		isPeer := func(p networkingv1.NetworkPolicyPeer) bool { return selects(p.PodSelector, pod) }
		isPort := func(p networkingv1.NetworkPolicyPort) bool {
			return p.Port.IntVal == port || slices.ContainsFunc(to.Spec.Containers[0].Ports, func(c corev1.ContainerPort) bool {
				return c.Name != "" && c.Name == p.Port.StrVal && c.ContainerPort == port
			})
		}
		return (peers == nil || slices.ContainsFunc(peers, isPeer)) && (ports == nil || slices.ContainsFunc(ports, isPort))
	}
	var limitedIn, limitedOut, in, out bool
	for _, p := range policies {
		if slices.Contains(p.Spec.PolicyTypes, "Ingress") && selects(&p.Spec.PodSelector, to) {
			limitedIn = true
			for _, r := range p.Spec.Ingress {
				in = in || permits(r.From, r.Ports, from)
			}
		}
		if slices.Contains(p.Spec.PolicyTypes, "Egress") && selects(&p.Spec.PodSelector, from) {
			limitedOut = true
			for _, r := range p.Spec.Egress {
				out = out || permits(r.To, r.Ports, to)
			}
		}
	}
	return (in || !limitedIn) && (out || !limitedOut)
}

func randomPolicy(random *rand.Rand) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	pods := func() string {
		return pick("{}", "{matchLabels: {app: orders}}", "{matchLabels: {app: web}}", "{matchLabels: {tier: a}}")
	}
	direction := strings.Fields(pick("Ingress ingress from", "Ingress ingress from", "Egress egress to"))
	var rules []string
	for range random.IntN(3) {
		rules = append(rules, fmt.Sprintf("{%s: %s, ports: %s}", direction[2], pick("null", "[{podSelector: "+pods()+"}]"),
			pick("null", "[{port: http}]", "[{port: 8080}]", "[{port: alias}]", "[{port: mqtt}]")))
	}
	return fmt.Sprintf("{podSelector: %s, policyTypes: [%s], %s: [%s]}",
		pods(), direction[0], direction[1], strings.Join(rules, ", "))
}

func TestMissingPoliciesAdmitExactlyTodaysClients(t *testing.T) {
	d := wrappedServer()
	d.Spec.Template.Labels = map[string]string{"app": "orders", "tier": "a"}
	w, _ := advice.AsWorkload(d)
	injected := advice.CheckOffline(w, advice.Cluster{}, advice.Adopt).Pod
	var others []*corev1.Pod
	for _, set := range []labels.Set{{"app": "web"}, {"app": "web", "tier": "a"}, {"app": "orders"}, {}} {
		others = append(others, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Labels: set}, Spec: w.Pod.Spec})
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		specs := []string{randomPolicy(random), randomPolicy(random), randomPolicy(random)}[:1+random.IntN(3)]
		for target, port := range map[string]int32{"http": 28442, "8080": 8080} {
			c := withPolicies(t, serviceTo(target), specs...)
			today := c.Policies
			c.Policies = slices.Concat(today, w.MissingPolicies(c))
			check := func(what string, got, want bool) {
				if got != want {
					t.Fatalf("targetPort %s, policies %s: %s is %v, want %v", target, specs, what, got, want)
				}
			}
			check("a standby reaches the peer port", connects(c.Policies, injected, injected, 29442), true)
			check("a policy is still missing", len(w.MissingPolicies(c)) > 0, false)
			for _, from := range others {
				check(fmt.Sprint(from.Labels, " reaches the app"),
					connects(c.Policies, from, injected, port), connects(today, from, w.Pod, 8080))
				for _, other := range []int32{1883, 29442} {
					check(fmt.Sprint(from.Labels, " reaches port ", other),
						connects(c.Policies, from, injected, other), connects(today, from, injected, other))
				}
				for _, to := range others {
					check(fmt.Sprint(from.Labels, " reaches ", to.Labels),
						connects(c.Policies, from, to, 8080), connects(today, from, to, 8080))
				}
			}
		}
	}
}

func TestMissingPolicyReplacesNoOtherOne(t *testing.T) {
	w, _ := advice.AsWorkload(wrappedServer())
	c := withPolicies(t, serviceTo("8080"), "{ingress: [{ports: [{port: http}]}]}")
	c.Policies[0].Name = "orders-podlease"
	got := w.MissingPolicies(c)
	if len(got) != 1 || got[0].Name != "orders-podlease-2" ||
		got[0].Spec.PodSelector.MatchLabels[annotations.Injected] == "" {
		t.Errorf("policies %v, want orders-podlease-2 for injected Pods", got)
	}
}

func TestAPolicyThatAllowsAllEgressLimitsNone(t *testing.T) {
	const closed, open = `{policyTypes: [Egress]}`, `{egress: [{}]}`
	w, _ := advice.AsWorkload(wrappedServer())
	for want, cases := range map[bool][][]string{
		false: {{open}, {closed, open}},
		true:  {{closed}, {`{egress: [{ports: [{port: 53}]}]}`}, {`{egress: [{to: [{podSelector: {}}]}]}`}},
	} {
		for _, specs := range cases {
			if got := w.EgressPolicies(withPolicies(t, advice.Cluster{}, specs...)); len(got) > 0 != want {
				t.Errorf("of %q, these limit the egress: %q", specs, got)
			}
		}
	}
}

func TestAClosedPortGetsOnlyAWarningWhileEgressIsDenied(t *testing.T) {
	w, _ := advice.AsWorkload(wrappedServer())
	for rules, refused := range map[string]bool{
		"": false, "{ports: [{port: 53, protocol: UDP}, {port: dns-tcp}]}": false,
		"{ports: [{port: 53}, {port: 6380}]}": true, "{ports: [{port: 53, endPort: 6380}]}": true,
	} {
		c := withPolicies(t, serviceTo("http"), "{ingress: [{ports: [{port: 8080}]}]}",
			"{policyTypes: [Egress], egress: ["+rules+"]}")
		c.Write.Written = w
		got := advice.CheckOffline(w, c, advice.Apply).Findings
		for _, kind := range []podplan.FindingKind{podplan.ClientPortClosed, podplan.PeerPortClosed} {
			n := slices.IndexFunc(got, func(f advice.Finding) bool { return f.Kind == kind })
			if n < 0 || (got[n].Severity == advice.Refusal) != refused {
				t.Errorf("egress %q: findings %q, want %s, as a refusal: %t", rules, got, kind, refused)
			}
		}
	}
}
