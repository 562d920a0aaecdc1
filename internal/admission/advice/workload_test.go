package advice_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/pod/annotations"
)

var named = metav1.ObjectMeta{Name: "orders", Namespace: "shop"}

func template(pairs ...string) corev1.PodTemplateSpec {
	p := pod(pairs...)
	p.Spec.Containers[0].ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{
		TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(8080)},
	}}
	return corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Annotations: p.Annotations}, Spec: p.Spec}
}

func check(t *testing.T, object any) applied {
	t.Helper()
	w, ok := advice.AsWorkload(object)
	if !ok {
		t.Fatalf("%T is not known", object)
	}
	return atApply(w, advice.Cluster{Services: []*corev1.Service{selecting(annotations.Role, annotations.RoleActive)}})
}

func deployment(replicas int32, unavailable any, pairs ...string) *appsv1.Deployment {
	d := &appsv1.Deployment{ObjectMeta: named,
		Spec: appsv1.DeploymentSpec{Replicas: &replicas, Template: template(pairs...)}}
	switch u := unavailable.(type) {
	case int:
		v := intstr.FromInt32(int32(u))
		d.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxUnavailable: &v}
	case string:
		v := intstr.FromString(u)
		d.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxUnavailable: &v}
	}
	return d
}

func TestEveryKindOfWorkloadIsChecked(t *testing.T) {
	wrong := template("ttl", "x")
	for kind, object := range map[string]any{
		"Deployment":  &appsv1.Deployment{ObjectMeta: named, Spec: appsv1.DeploymentSpec{Template: wrong}},
		"StatefulSet": &appsv1.StatefulSet{ObjectMeta: named, Spec: appsv1.StatefulSetSpec{Template: wrong}},
		"DaemonSet":   &appsv1.DaemonSet{ObjectMeta: named, Spec: appsv1.DaemonSetSpec{Template: wrong}},
		"Job":         &batchv1.Job{ObjectMeta: named, Spec: batchv1.JobSpec{Template: wrong}},
		"CronJob": &batchv1.CronJob{ObjectMeta: named,
			Spec: batchv1.CronJobSpec{JobTemplate: batchv1.JobTemplateSpec{Spec: batchv1.JobSpec{Template: wrong}}}},
	} {
		r := check(t, object)
		if r.Refusal == nil || !strings.Contains(r.Refusal.Error(),
			"template: podlease: metadata.annotations[podlease.io/ttl]") {
			t.Errorf("%s: %v", kind, r.Refusal)
		}
	}
}

func TestReadinessMustFitTheUpdateStrategy(t *testing.T) {
	stateful := func(policy appsv1.PodManagementPolicyType, replicas int32) *appsv1.StatefulSet {
		return &appsv1.StatefulSet{ObjectMeta: named,
			Spec: appsv1.StatefulSetSpec{Replicas: &replicas, PodManagementPolicy: policy,
				Template: template("readiness", "gate")}}
	}
	recreate := deployment(3, nil, "readiness", "active")
	recreate.Spec.Strategy.Type = appsv1.RecreateDeploymentStrategyType
	for name, c := range map[string]struct {
		object          any
		refused, warned bool
	}{
		"one replica":             {object: deployment(1, nil, "readiness", "active")},
		"two, default":            {object: deployment(2, nil, "readiness", "active"), refused: true},
		"two, one unavailable":    {object: deployment(2, 1, "readiness", "active"), warned: true},
		"three, default":          {object: deployment(3, nil, "readiness", "gate"), refused: true},
		"three, two unavailable":  {object: deployment(3, 2, "readiness", "active"), warned: true},
		"three, 50%":              {object: deployment(3, "50%", "readiness", "active"), refused: true},
		"three, 100%":             {object: deployment(3, "100%", "readiness", "active"), warned: true},
		"three, recreate":         {object: recreate, warned: true},
		"three, participating":    {object: deployment(3, nil)},
		"OrderedReady by default": {object: stateful("", 2), refused: true},
		"OrderedReady":            {object: stateful(appsv1.OrderedReadyPodManagement, 2), refused: true},
		"OrderedReady of one":     {object: stateful(appsv1.OrderedReadyPodManagement, 1)},
		"Parallel":                {object: stateful(appsv1.ParallelPodManagement, 2), warned: true},
		"DaemonSet": {object: &appsv1.DaemonSet{ObjectMeta: named,
			Spec: appsv1.DaemonSetSpec{Template: template("readiness", "active")}}, refused: true},
		"DaemonSet, participating": {object: &appsv1.DaemonSet{ObjectMeta: named,
			Spec: appsv1.DaemonSetSpec{Template: template()}}},
	} {
		r := check(t, c.object)
		if (r.Refusal != nil) != c.refused || (len(r.Warnings) > 0) != c.warned {
			t.Errorf("%s: refusal %v, warnings %q", name, r.Refusal, r.Warnings)
		}
		if r.Refusal != nil && !strings.Contains(r.Refusal.Error(), `"participating" or "none"`) {
			t.Errorf("%s: %v", name, r.Refusal)
		}
	}
}

func TestWorkloadWarnings(t *testing.T) {
	misplaced := deployment(1, nil)
	misplaced.Annotations = map[string]string{annotations.Inject: "true"}
	delete(misplaced.Spec.Template.Annotations, annotations.Inject)
	selector := deployment(1, nil)
	selector.Spec.Template.Labels = map[string]string{annotations.Role: annotations.RoleStandby}
	selector.Spec.Selector = &metav1.LabelSelector{MatchLabels: selector.Spec.Template.Labels}
	for want, object := range map[string]any{
		"put it under spec.template.metadata.annotations": misplaced,
		"spec.selector uses podlease.io/role":             selector,
		"did you mean podlease.io/quorum?":                deployment(1, nil, "qourum", "own"),
	} {
		r := check(t, object)
		if r.Refusal != nil || len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], want) {
			t.Errorf("want %q: %+v", want, r)
		}
	}
	if r := check(t, &appsv1.Deployment{ObjectMeta: named}); r.Refusal != nil || len(r.Warnings) > 0 {
		t.Errorf("a workload without podlease: %+v", r)
	}
}

func TestWorkloadWithoutAReadinessProbeGetsAWarning(t *testing.T) {
	without := func(pairs ...string) corev1.PodTemplateSpec {
		p := template(pairs...)
		p.Spec.Containers[0].ReadinessProbe = nil
		return p
	}
	command := without()
	command.Spec.Containers[0].ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{
		Exec: &corev1.ExecAction{Command: []string{"/check"}},
	}}
	of := func(template corev1.PodTemplateSpec) any {
		return &appsv1.Deployment{ObjectMeta: named, Spec: appsv1.DeploymentSpec{Template: template}}
	}
	for name, c := range map[string]struct {
		object any
		warned bool
	}{
		"no probe":   {object: of(without()), warned: true},
		"a command":  {object: of(command)},
		"TCP":        {object: of(template())},
		"an address": {object: of(without("app-health", "http://127.0.0.1:80/"))},
		"off":        {object: of(without("app-health", "off"))},
		"under exec": {object: of(without("on-loss", "exec"))},
		"a Job":      {object: &batchv1.Job{ObjectMeta: named, Spec: batchv1.JobSpec{Template: without()}}},
		"not asking": {object: of(without("inject", "false"))},
		"of a DaemonSet": {object: &appsv1.DaemonSet{ObjectMeta: named,
			Spec: appsv1.DaemonSetSpec{Template: without()}},
			warned: true},
		"of a StatefulSet": {object: &appsv1.StatefulSet{ObjectMeta: named,
			Spec: appsv1.StatefulSetSpec{Template: without()}}, warned: true},
	} {
		r := check(t, c.object)
		if r.Refusal != nil || (len(r.Warnings) == 1) != c.warned {
			t.Errorf("%s: %+v", name, r)
		}
		if c.warned && (!strings.Contains(r.Warnings[0], `container "app"`) ||
			!strings.Contains(r.Warnings[0], "podlease.io/app-health: http://")) {
			t.Errorf("%s: %q does not name the missing annotation", name, r.Warnings[0])
		}
	}
}

// The review of a workload has no Job of a CronJob yet. It must accept a CronJob, and a Job that a
// CronJob created.
func TestReviewOfARunID(t *testing.T) {
	spec := batchv1.JobSpec{Template: template("on-loss", "exec", "run-id", "schedule")}
	alone := &batchv1.Job{ObjectMeta: named, Spec: spec}
	job := alone.DeepCopy()
	job.OwnerReferences = ownedBy("batch/v1", "CronJob", "night")
	job.Annotations = map[string]string{batchv1.CronJobScheduledTimestampAnnotation: "2026-03-01T00:30:00Z"}
	cron := &batchv1.CronJob{ObjectMeta: named}
	cron.Spec.JobTemplate.Spec = spec
	for _, accepted := range []any{cron, job} {
		if r := check(t, accepted); r.Refusal != nil {
			t.Errorf("%T: %v", accepted, r.Refusal)
		}
	}
	indexed, shared := cron.DeepCopy(), cron.DeepCopy()
	indexed.Spec.JobTemplate.Spec.Completions, shared.Spec.JobTemplate.Spec.Completions = new(int32(3)), new(int32(3))
	indexed.Spec.JobTemplate.Spec.CompletionMode = new(batchv1.IndexedCompletion)
	if r := check(t, indexed); r.Refusal != nil {
		t.Errorf("indexed: %v", r.Refusal)
	}
	for _, refused := range []any{shared, alone, deployment(1, nil, "on-loss", "exec", "run-id", "schedule")} {
		if r := check(t, refused); r.Refusal == nil || !strings.Contains(r.Refusal.Error(), "podlease.io/run-id") {
			t.Errorf("%T: refusal %v, want one that names the annotation", refused, r.Refusal)
		}
	}
}

func TestCheckAtApplyNamesTheSettingOfAnotherMesh(t *testing.T) {
	const key = "traffic.kuma.io/exclude-inbound-ports"
	for excluded, want := range map[string]bool{"80": true, "80,8484": false} {
		p, d := pod(), &appsv1.Deployment{}
		p.Labels, p.Annotations[key] = map[string]string{"kuma.io/sidecar-injection": "enabled"}, excluded
		d.Namespace, d.Name = "shop", "orders"
		d.Spec.Template = corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec}
		w, _ := advice.AsWorkload(d)
		hints := atApply(w, advice.Cluster{}).Hints
		if slices.ContainsFunc(hints, func(h string) bool { return strings.HasSuffix(h, "add 8484 to "+key) }) != want {
			t.Errorf("excluded ports %s: hints %q, want the setting named = %v", excluded, hints, want)
		}
	}
}

func settings() injection.Settings {
	return injection.Settings{Quorums: map[string]injection.QuorumSettings{"default": {Nodes: []string{"redis:6379"}}}}
}

// pod returns a Pod with one app container and the annotation podlease.io/inject.
func pod(pairs ...string) *corev1.Pod {
	p := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "orders-",
			Annotations: map[string]string{annotations.Inject: "true"}},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app",
			Command: []string{"/app"}}}},
	}
	for i := 0; i < len(pairs); i += 2 {
		p.Annotations[annotations.Prefix+pairs[i]] = pairs[i+1]
	}
	return p
}

// applied has the findings of the check at apply, by how the webhook shows them.
type applied struct {
	Refusal         error
	Warnings, Hints []string
}

func atApply(w advice.Workload, c advice.Cluster) (a applied) {
	for _, f := range advice.Check(w, settings(), c, advice.Apply|advice.FirstApply).Findings {
		switch {
		case f.Severity == advice.Refusal:
			a.Refusal = errors.New(f.String())
		case f.Audience&advice.Apply != 0:
			a.Warnings = append(a.Warnings, f.String())
		default:
			a.Hints = append(a.Hints, f.String())
		}
	}
	return a
}
