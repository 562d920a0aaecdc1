package injection_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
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
