package advice_test

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"

	"github.com/podlease/podlease/internal/admission/advice"
)

func TestTheGracePeriodMustFitIntoTheProgressDeadline(t *testing.T) {
	for name, c := range map[string]struct {
		mode     string
		grace    int64
		deadline *int32
		strategy appsv1.DeploymentStrategyType
		warned   bool
	}{
		"the defaults":                         {mode: "worker", grace: 30},
		"a short deadline":                     {mode: "worker", grace: 120, deadline: new(int32(45)), warned: true},
		"no time is left for the trial":        {mode: "worker", grace: 595, warned: true},
		"a long deadline":                      {mode: "worker", grace: 3600, deadline: new(int32(4000))},
		"no trial":                             {mode: "ask", grace: 3600},
		"Recreate waits without a sidecar too": {mode: "worker", grace: 3600, strategy: "Recreate"},
	} {
		d := deployment(2, nil, "mode", c.mode)
		d.Spec.Template.Spec.TerminationGracePeriodSeconds = &c.grace
		d.Spec.ProgressDeadlineSeconds, d.Spec.Strategy.Type = c.deadline, c.strategy
		w, _ := advice.AsWorkload(d)
		found := w.Findings(advice.Cluster{}, advice.Adopt)
		if slices.ContainsFunc(found, func(f advice.Finding) bool { return f.Kind == "stop-exceeds-deadline" }) != c.warned {
			t.Errorf("%s: %v, want a warning = %v", name, found, c.warned)
		}
	}
}

func TestAnAutoscalerMustNotCountTheSidecar(t *testing.T) {
	utilization := autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType}
	ofPod := autoscalingv2.MetricSpec{Resource: &autoscalingv2.ResourceMetricSource{Name: "cpu", Target: utilization}}
	ofApp := autoscalingv2.MetricSpec{ContainerResource: &autoscalingv2.ContainerResourceMetricSource{Target: utilization}}
	w, _ := advice.AsWorkload(deployment(2, nil))
	for name, c := range map[string]struct {
		target   string
		most     int32
		metric   autoscalingv2.MetricSpec
		findings int
	}{
		"the whole Pod":    {"orders", 3, ofPod, 1},
		"the app alone":    {"orders", 3, ofApp, 0},
		"another workload": {"cart", 3, ofPod, 0},
		"a fixed number":   {"orders", 1, ofPod, 0},
	} {
		autoscaler := &autoscalingv2.HorizontalPodAutoscaler{ObjectMeta: named,
			Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
				ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{Kind: "Deployment", Name: c.target},
				MaxReplicas:    c.most, Metrics: []autoscalingv2.MetricSpec{c.metric},
			}}
		got := w.Findings(advice.Cluster{Autoscalers: []*autoscalingv2.HorizontalPodAutoscaler{autoscaler}}, advice.Adopt)
		if len(got) != c.findings {
			t.Errorf("%s: %v, want %d findings", name, got, c.findings)
		}
	}
}
