package advice_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/advice"
)

// outcome says what the webhook does about the findings whose problem has the words.
func outcome(stored, written any, words string, services ...*corev1.Service) string {
	c := advice.Cluster{Services: services}
	c.Write.Stored, _ = advice.AsWorkload(stored)
	c.Write.Written, _ = advice.AsWorkload(written)
	findings := advice.CheckOffline(c.Write.Written, c, advice.Apply).Findings
	switch n := slices.IndexFunc(findings, func(f advice.Finding) bool { return strings.Contains(f.Problem, words) }); {
	case n < 0:
		return "silent"
	case findings[n].Severity == advice.Refusal:
		return "refused"
	}
	return "warned"
}

func probingRole(d *appsv1.Deployment) *appsv1.Deployment {
	d.Spec.Template.Spec.Containers[0].ReadinessProbe.ProbeHandler = corev1.ProbeHandler{
		HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(8484), Path: "/leader"},
	}
	return d
}

func TestOnlyTheWriteThatBringsAProbeOfTheRoleIsRefusedForItsRollout(t *testing.T) {
	endless, one := probingRole(deployment(2, nil)), probingRole(deployment(1, nil))
	ordered := &appsv1.StatefulSet{ObjectMeta: named, Spec: appsv1.StatefulSetSpec{
		Replicas: new(int32(2)), Template: endless.Spec.Template,
	}}
	for name, c := range map[string]struct {
		stored, written any
		want            string
	}{
		"a creation":                        {nil, endless, "refused"},
		"a creation of an ordered set":      {nil, ordered, "refused"},
		"an update adds the probe":          {deployment(2, nil), endless, "refused"},
		"an update adds the sidecar":        {probingRole(deployment(2, nil, "inject", "false")), endless, "warned"},
		"an update keeps the probe":         {endless, endless, "warned"},
		"an update adds a replica":          {probingRole(deployment(1, nil)), endless, "warned"},
		"an update changes the lock":        {probingRole(deployment(1, nil, "lock", "shop/old")), one, "warned"},
		"an update adds probe and new lock": {deployment(1, nil, "lock", "shop/old"), one, "refused"},
		"the annotation joins a stored probe": {
			probingRole(deployment(1, nil, "inject", "false")), probingRole(deployment(1, nil, "readiness", "active")),
			"refused",
		},
		"the strategy fits": {nil, probingRole(deployment(2, 1)), "silent"},
		"one replica":       {nil, probingRole(deployment(1, nil)), "silent"},
		"a worker":          {nil, probingRole(deployment(2, nil, "mode", "worker")), "silent"},
	} {
		words := "never end"
		if c.written == any(ordered) {
			words = "forever"
		}
		if got := outcome(c.stored, c.written, words); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestADaemonSetWithOnlyAProbeOfTheRoleIsAccepted(t *testing.T) {
	daemons := func(pairs ...string) advice.Workload {
		template := probingRole(deployment(1, nil, pairs...)).Spec.Template
		w, _ := advice.AsWorkload(&appsv1.DaemonSet{ObjectMeta: named, Spec: appsv1.DaemonSetSpec{Template: template}})
		return w
	}
	for _, stored := range []advice.Workload{{}, daemons(), daemons("inject", "false")} {
		expectParts(t, shape{}.refusals(t, stored, daemons()), "")
		expectParts(t, shape{}.refusals(t, stored, daemons("mode", "ask")), "")
	}
	if got := (shape{}).refusals(t, advice.Workload{}, daemons("readiness", "active")); len(got) != 1 {
		t.Errorf("with the annotation, the refusals are %q", got)
	}
}

func TestAProbeOfTheRoleIsNotRefusedWhereNoOldPodWaitsForANewOne(t *testing.T) {
	plain, probing := template("inject", "false"), probingRole(deployment(1, nil)).Spec.Template
	for _, c := range []struct {
		machines          int
		unavailable, want string
	}{
		{3, "1", "refused"}, {3, "66%", "refused"}, {3, "67%", "silent"}, {3, "3", "silent"}, {1, "1", "silent"},
		{0, "1", "silent"}, {0, "0", "silent"},
	} {
		stored := fill(t, &appsv1.DaemonSet{ObjectMeta: named, Spec: appsv1.DaemonSetSpec{Template: plain}},
			"{spec: {updateStrategy: {rollingUpdate: {maxUnavailable: %s}}}, status: {desiredNumberScheduled: %d}}",
			c.unavailable, c.machines)
		written := stored.DeepCopy()
		written.Spec.Template = probing
		if got := outcome(stored, written, "never end"); got != c.want {
			t.Errorf("a DaemonSet with %d Pods and maxUnavailable %s: %s, want %s", c.machines, c.unavailable, got, c.want)
		}
	}

	for replicas, want := range map[int32]string{2: "silent", 3: "refused"} {
		byHand := &appsv1.StatefulSet{ObjectMeta: named, Spec: appsv1.StatefulSetSpec{Replicas: &replicas, Template: probing}}
		byHand.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
		if got := outcome(nil, byHand, "forever"); got != want {
			t.Errorf("an ordered StatefulSet with OnDelete and %d replicas: %s, want %s", replicas, got, want)
		}
	}
}

func TestAProbeOfTheRoleIsNoProbeOfTheApp(t *testing.T) {
	const words = "a Pod whose app hangs stays active"
	if got := outcome(nil, probingRole(deployment(1, nil)), words); got != "warned" {
		t.Errorf("without app-health: %s", got)
	}
	if got := outcome(nil, probingRole(deployment(1, nil, "app-health", "tcp://127.0.0.1:80")), words); got != "silent" {
		t.Errorf("with app-health: %s", got)
	}
}

func TestASelectorMustKeepItsPodInBothRoles(t *testing.T) {
	selecting := func(role, selector string, pairs ...string) *appsv1.Deployment {
		d := deployment(2, nil, pairs...)
		d.Spec.Selector = fill(t, &metav1.LabelSelector{}, "matchExpressions: [{key: podlease.io/role, %s}]", selector)
		if role != "" {
			d.Spec.Template.Labels = map[string]string{"podlease.io/role": role}
		}
		return d
	}
	const words = "would lose its Pods"
	for _, c := range []struct{ role, selector, want string }{
		{"active", "operator: In, values: [active]", "refused"},
		{"standby", "operator: In, values: [standby]", "refused"},
		{"", "operator: NotIn, values: [active]", "refused"},
		{"", "operator: DoesNotExist", "refused"},
		{"standby", "operator: Exists", "silent"},
		{"standby", "operator: In, values: [active, standby]", "silent"},
	} {
		d := selecting(c.role, c.selector)
		without := selecting(c.role, c.selector, "inject", "false")
		got := fmt.Sprintln(outcome(nil, d, words), outcome(without, d, words), outcome(d, d, words))
		if want := fmt.Sprintln(c.want, c.want, strings.Replace(c.want, "refused", "warned", 1)); got != want {
			t.Errorf("%s: its creation, its adoption and its update are %s, want %s", c.selector, got, want)
		}
	}
}

func TestWhichServicesUndoGating(t *testing.T) {
	const (
		all    = "publishNotReadyAddresses: true, "
		byName = "ports: [{port: 80, targetPort: http}]"
	)
	for name, c := range map[string]struct {
		keys, services []string
		want           string
	}{
		"it lists unready Pods":         {nil, []string{all + tcp}, "refused"},
		"the app asks":                  {[]string{"mode", "ask"}, []string{all + tcp}, "refused"},
		"it bypasses the forwarder":     {[]string{"forward", "http"}, []string{all + tcp}, "refused"},
		"it is headless":                {nil, []string{all + headless}, "warned"},
		"it only names the Pods":        {nil, []string{all + headless, tcp}, "silent"},
		"it follows readiness":          {nil, []string{tcp}, "silent"},
		"it selects the role":           {nil, []string{all + byRole + tcp}, "silent"},
		"it leads to the forwarder":     {[]string{"forward", "http"}, []string{all + byName}, "silent"},
		"it is for metrics":             {nil, []string{all + "ports: [{name: metrics, port: 9090}]"}, "silent"},
		"its owner has accepted it":     {[]string{"accept", "service/a"}, []string{all + tcp}, "silent"},
		"the standbys are Ready anyway": {[]string{"readiness", "participating"}, []string{all + tcp}, "silent"},
	} {
		d := deployment(2, 1, append([]string{"readiness", "active"}, c.keys...)...)
		d.Spec.Template.Labels = map[string]string{"app": "orders"}
		d.Spec.Template.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
		var services []*corev1.Service
		for n, spec := range c.services {
			service := fill(t, &corev1.Service{}, "{metadata: {namespace: shop, name: %c}, spec: {%s}}", 'a'+n, spec)
			services = append(services, fill(t, service, "spec: {selector: {app: orders}}"))
		}

		const words = "the standbys get its clients too"
		if got := outcome(nil, d, words, services...); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
		if got := outcome(d, d, words, services...); got == "refused" {
			t.Errorf("%s: an update is refused", name)
		}
	}
}
