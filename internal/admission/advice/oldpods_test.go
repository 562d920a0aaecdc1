package advice_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/advice"
)

func TestWhichRolloutsDeleteFirst(t *testing.T) {
	rolling := func(replicas int32, surge, unavailable string) func(...string) runtime.Object {
		return func(pairs ...string) runtime.Object {
			d := deployment(replicas, nil, pairs...)
			d.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{
				MaxSurge: new(intstr.Parse(surge)), MaxUnavailable: new(intstr.Parse(unavailable)),
			}
			return d
		}
	}
	daemonSet := func(surge string) func(...string) runtime.Object {
		return func(pairs ...string) runtime.Object {
			return &appsv1.DaemonSet{Spec: appsv1.DaemonSetSpec{Template: template(pairs...),
				UpdateStrategy: appsv1.DaemonSetUpdateStrategy{
					RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxSurge: new(intstr.Parse(surge))},
				}}}
		}
	}
	for name, c := range map[string]struct {
		with func(pairs ...string) runtime.Object
		want bool
	}{
		"the default strategy":         {rolling(1, "25%", "25%"), false},
		"no surge":                     {rolling(1, "0", "1"), true},
		"no surge, and three replicas": {rolling(3, "0%", "1"), true},
		"all may be unavailable":       {rolling(2, "1", "100%"), true},
		"no Pods":                      {rolling(0, "0", "1"), false},
		"a DaemonSet":                  {daemonSet("0"), true},
		"a DaemonSet with a surge":     {daemonSet("1"), false},
		"a StatefulSet":                {func(pairs ...string) runtime.Object { return parallelSet(2, pairs...) }, true},
	} {
		plain, _ := advice.AsWorkload(c.with("inject", "false"))
		worker, _ := advice.AsWorkload(c.with("mode", "worker"))
		if got := (advice.Write{Stored: plain, Written: worker}).DeletesFirst(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
		for _, w := range []advice.Write{{Stored: worker, Written: worker}, {Stored: worker, Written: plain}} {
			if w.DeletesFirst() {
				t.Errorf("%s: a write counts that begins no wait", name)
			}
		}
	}
}
