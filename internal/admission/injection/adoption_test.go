package injection_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestHookAtDeletion(t *testing.T) {
	sleeping := func(pairs ...string) *corev1.Pod {
		p := pod(pairs...)
		p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{
			PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 15}},
		}
		return p
	}
	for want, pods := range map[string][]*corev1.Pod{
		"retire": {sleeping(), pod("on-loss", "exec"), pod("on-delete", "retire")},
		"drain":  {pod(), sleeping("on-delete", "drain")},
		"pause":  {sleeping("on-delete", "step-down"), pod("on-loss", "exec", "on-delete", "step-down")},
	} {
		for _, p := range pods {
			got := sidecar(t, inject(t, p).Pod).Lifecycle.PreStop.Exec.Command
			if !slices.Equal(got, []string{"/podlease-sidecar", want}) {
				t.Errorf("%v: preStop %q, want %s", p.Annotations, got, want)
			}
		}
	}
}

func TestCopyOfAPodIsMarked(t *testing.T) {
	for about, c := range map[string]struct {
		name   string
		change func(*corev1.Pod)
		want   string
	}{
		"a copy with annotations":        {"copy", func(p *corev1.Pod) { p.Labels = nil }, "standby"},
		"a copy with labels too":         {"orders-debug", func(*corev1.Pod) {}, "standby"},
		"a copy without init containers": {"copy", func(p *corev1.Pod) { p.Spec.InitContainers = nil }, "standby"},
		"a copy that shall contend": {
			"copy", func(p *corev1.Pod) { p.Annotations[annotations.Copy] = "contend" }, "contend",
		},
		"a second call":       {"", func(p *corev1.Pod) { p.GenerateName = "orders-" }, ""},
		"a Pod from a backup": {"orders-x7k2p", func(*corev1.Pod) {}, ""},
		"a template that was copied from a Pod": {
			"web-0", func(p *corev1.Pod) { p.OwnerReferences = ownedBy("apps/v1", "StatefulSet", "web") }, "",
		},
	} {
		p := inject(t, pod()).Pod
		p.Name, p.GenerateName = c.name, ""
		c.change(p)
		r := inject(t, p)
		got := inject(t, r.Pod).Pod.Annotations[annotations.Copy]
		if got != c.want || (len(r.Warnings) == 1) != (c.want == "standby") {
			t.Errorf("%s: podlease.io/copy is %q, want %q; warnings %q", about, got, c.want, r.Warnings)
		}
	}
}

func TestCommandFromTheAnnotation(t *testing.T) {
	for value, want := range map[string][]string{
		`["/bin/sh", "-c", "a b", ""]`: {"/bin/sh", "-c", "a b", ""},
		" [\"tini\",\"--\",\"a\"]\n":   {"tini", "--", "a"},
		"/bin/server --port=80\n":      {"/bin/server", "--port=80"},
		strings.Repeat("a", 1000):      {strings.Repeat("a", 1000)},
	} {
		p := pod("on-loss", "exec", "command", value)
		p.Spec.Containers[0].Command, p.Spec.Containers[0].Args = nil, []string{"-v"}
		got := inject(t, p).Pod
		app := got.Spec.Containers[0]
		if app.Command[1] != "exec" || !slices.Equal(app.Command[slices.Index(app.Command, "--")+1:], want) ||
			!slices.Equal(app.Args, []string{"-v"}) {
			t.Errorf("%q: command %q, args %q, want %q under podlease exec, and -v", value, app.Command, app.Args, want)
		}
		if again := inject(t, got); !equality.Semantic.DeepEqual(again.Pod, got) || len(again.Warnings) > 0 {
			t.Errorf("%q: a second call changes the Pod, or warns: %q", value, again.Warnings)
		}
	}
}

func TestCommandThatCannotBeUsed(t *testing.T) {
	for _, value := range []string{
		"", "[]", `[""]`, "[/start]", `["a", 1]`, `["a", null]`, `["a\u0000"]`, "null", `sh -c "a b"`, "a && b", "a\nb",
	} {
		refused(t, pod("on-loss", "exec", "command", value), "podlease.io/command", "JSON array")
	}
	for _, p := range []*corev1.Pod{pod("command", "/other"), pod("on-loss", "exec", "command", "/other")} {
		r := inject(t, p)
		if !slices.Contains(r.Pod.Spec.Containers[0].Command, "/app") || len(r.Warnings) != 1 {
			t.Errorf("command %q, warnings %q, want /app and a warning", r.Pod.Spec.Containers[0].Command, r.Warnings)
		}
	}
	p := pod("on-loss", "exec")
	p.Spec.Containers[0].Command = nil
	refused(t, p, "podlease.io/command", "Entrypoint followed by its Cmd", "crane config app")
	p.Spec.Containers[0].Args = []string{"-v"}
	refused(t, p, "Entrypoint without its Cmd")
}
