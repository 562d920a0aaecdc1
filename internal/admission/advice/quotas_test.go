package advice_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// The specs in test/apiserver/admission compare the findings about LimitRanges with a real API server.
func TestSizesThatTheNamespaceRefusesAreNamed(t *testing.T) {
	const app = "{limits: {cpu: 200m, memory: 128Mi}}"
	for name, c := range map[string]struct {
		app, limit, quota string
		defaults          map[string]string
		want              string
	}{
		"room enough": {app: app, limit: "{type: Container, max: {cpu: 1}}", quota: "spec: {hard: {cpu: 2, pods: 9}}"},
		"a maximum": {app: app, limit: "{type: Container, max: {cpu: 200m}}",
			want: `container "podlease-forwarder" has the cpu request 250m and the limit 250m, ` +
				"but a container must have at most 200m: set podlease.io/forward-cpu in the Pod template"},
		"the installation's size fits": {app: app, limit: "{type: Container, max: {cpu: 200m}}",
			defaults: map[string]string{"podlease.io/forward-cpu": "200m"}},
		"a minimum": {app: app, limit: "{type: Container, min: {memory: 100Mi}}",
			want: "at least 100Mi: set podlease.io/memory"},
		"the whole Pod": {app: app, limit: "{type: Pod, max: {cpu: 500m}}",
			want: "with podlease's containers it has the cpu request 550m"},
		"only podlease's containers have a CPU limit": {limit: "{type: Pod, max: {cpu: 1}}"},
		"the app alone is too large":                  {app: app, limit: "{type: Pod, max: {cpu: 100m}}"},
		"a quota for all replicas": {app: app, quota: "spec: {hard: {limits.cpu: 1}}",
			want: "allows 1 of limits.cpu, which is too little for 2 Pods: " +
				"podlease's containers raise each Pod from 200m to 550m"},
		"a quota for the next Pod": {app: app,
			quota: "{spec: {hard: {requests.memory: 1Gi}}, status: {used: {requests.memory: 800Mi}}}",
			want:  "has 224Mi of requests.memory left"},
		"a full quota": {app: app, quota: "{spec: {hard: {cpu: 2}}, status: {used: {cpu: 2}}}", want: "has 0 of cpu left"},
		"a quota with the defaults of a LimitRange": {limit: "{type: Container, default: {cpu: 400m}}",
			quota: "spec: {hard: {cpu: 1}}", want: "from 400m to 750m"},
		"a quota for other Pods": {app: app, quota: "spec: {hard: {cpu: 1}, scopes: [Terminating]}"},
	} {
		d := wrappedServer()
		d.Spec.Replicas = new(int32(2))
		d.Spec.Template.Spec.Containers[0].Resources = parse[corev1.ResourceRequirements](t, c.app)
		limits := parse[corev1.LimitRange](t, "spec: {limits: ["+c.limit+"]}")
		quota := parse[corev1.ResourceQuota](t, c.quota)
		w, _ := advice.AsWorkload(d)
		cluster := advice.Cluster{
			Installed:   &podsettings.Installation{Quorums: []string{"default"}, Defaults: c.defaults},
			LimitRanges: []*corev1.LimitRange{&limits}, Quotas: []*corev1.ResourceQuota{&quota},
		}
		found := slices.DeleteFunc(advice.CheckOffline(w, cluster, advice.Adopt).Findings, func(f advice.Finding) bool {
			return f.Kind != podplan.SizeRefused && f.Kind != podplan.QuotaTooSmall
		})
		if got := strings.Join(podplan.Texts(found), "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: findings %q, want %q", name, got, c.want)
		}
	}
}
