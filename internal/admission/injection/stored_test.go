package injection_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/variables"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/pod/probe"
	"github.com/podlease/podlease/internal/testkit/stored"
)

// A backup restores a Pod with the containers that an earlier webhook has added.
func TestAStoredPodIsInjectedAgain(t *testing.T) {
	for _, file := range []string{"17816d3/pod.yaml", "94a6fc4/pod-lowered.yaml", "ee6a250/pod.yaml"} {
		got := inject(t, stored.Object[corev1.Pod](t, file)).Pod
		if inits := got.Spec.InitContainers; len(inits) != 1 || inits[0].Image != settings().Image {
			t.Errorf("%s: the init containers are %+v, want only today's sidecar", file, inits)
		}
		command := strings.Join(got.Spec.Containers[0].Command, " ")
		if strings.Count(command, podview.ToolPath+" exec") != 1 || !strings.HasSuffix(command, " -- sleep 3600") {
			t.Errorf("%s: the command is %q, want the user's under one podlease exec", file, command)
		}
	}
}

// Only the variables of such a Pod still have the app's hooks and probes.
func TestAStoredPodKeepsItsEncodedHooksAndProbes(t *testing.T) {
	restored := stored.Object[corev1.Pod](t, "a575cef7/pod.yaml")
	for name, p := range map[string]*corev1.Pod{"stored": restored, "injected again": inject(t, restored).Pod} {
		app := p.Spec.Containers[0].DeepCopy()
		for variable, want := range map[string][]string{
			variables.PostStartHook:  {"sh", "-c", `echo "50% + $HOME" >/tmp/λ`},
			variables.PreStopHook:    {podview.ToolPath, "exec", "hook", "http://127.0.0.1:8080/save"},
			variables.StartupCommand: {"test", "-e", "/tmp/ready file"},
		} {
			if got := strings.Split(variables.Decode(env(app, variable)), probe.WordSeparator); !slices.Equal(got, want) {
				t.Errorf("%s: %s has %q, want %q", name, variable, got, want)
			}
		}

		podview.RestoreProbes(app)
		address, headers := podview.TargetOf(app, app.LivenessProbe.ProbeHandler)
		if address != "http://127.0.0.1:8080/live?full=1" || !slices.Equal(headers, []string{"X-Check: a b"}) {
			t.Errorf("%s: the liveness probe asks %s with %q, want the user's path and header", name, address, headers)
		}
	}
}

// The sidecar of ee6a250 would ignore podlease.io/conflict, and leave the app running under on-loss: restart.
func TestAnImageThatIgnoresConflictsRefusesItsFlags(t *testing.T) {
	known := regexp.MustCompile(`--[a-z-]+`).FindAllString(string(stored.Read(t, "ee6a250/sidecar-help.txt")), -1)
	unknown := func(arg string) bool {
		flag, _, _ := strings.Cut(arg, "=")
		return !slices.Contains(known, flag)
	}
	if unknown("--require-command") {
		t.Fatal("the test cannot read the help")
	}
	for _, onLoss := range []string{"none", annotations.OnLossExec, annotations.OnLossRestart} {
		if args := sidecar(t, inject(t, pod("on-loss", onLoss)).Pod).Args; !slices.ContainsFunc(args, unknown) {
			t.Errorf("on-loss: %s: that sidecar would start with %v", onLoss, args)
		}
	}
}
