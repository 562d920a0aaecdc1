package podplan

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestWhichPodsHaveMissedTheWebhook(t *testing.T) {
	for name, c := range map[string]struct {
		annotations, labels map[string]string
		want                bool
	}{
		"plain": {},
		"asks":  {annotations: map[string]string{annotations.Inject: "true"}, want: true},
		"label": {labels: map[string]string{annotations.Inject: "true"}, want: true},
		"declines": {annotations: map[string]string{annotations.Inject: "true"},
			labels: map[string]string{annotations.Inject: "false"}},
		"has it": {annotations: map[string]string{annotations.Inject: "true"},
			labels: map[string]string{annotations.Injected: "true"}},
	} {
		if got := MissedWebhook(&metav1.ObjectMeta{Annotations: c.annotations, Labels: c.labels}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestWhichProtectionsEscape(t *testing.T) {
	none, sidecar := Protection{}, Protection{Lock: "shop/orders"}
	exec, elsewhere := Protection{Lock: "shop/orders", Exec: true}, Protection{Lock: "shop/other", Exec: true}
	for name, c := range map[string]struct {
		old, other     Protection
		lacks, escapes bool
	}{
		"the same":            {old: exec, other: exec},
		"more than the other": {old: exec, other: sidecar},
		"beside a plain Pod":  {old: none, other: none},
		"no sidecar":          {old: none, other: sidecar, lacks: true, escapes: true},
		"no podlease exec":    {old: sidecar, other: exec, lacks: true, escapes: true},
		"another lock":        {old: elsewhere, other: exec, escapes: true},
	} {
		if lacks, escapes := c.old.Lacks(c.other), c.old.Escapes(c.other); lacks != c.lacks || escapes != c.escapes {
			t.Errorf("%s: lacks %t and escapes %t, want %t and %t", name, lacks, escapes, c.lacks, c.escapes)
		}
	}
}
