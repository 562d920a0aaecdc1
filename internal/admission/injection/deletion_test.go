package injection_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

func TestSidecarLearnsHowTheKubeletEndsThePod(t *testing.T) {
	grace := func(seconds int64, p *corev1.Pod) *corev1.Pod {
		p.Spec.TerminationGracePeriodSeconds = &seconds
		return p
	}
	hooked := pod()
	hooked.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{
		PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 30}},
	}
	for name, tc := range map[string]struct {
		pod                    *corev1.Pod
		grace, preStop, retire string
	}{
		"the default":           {pod: pod(), grace: "30s"},
		"a long job":            {pod: grace(90, pod("on-loss", "exec")), grace: "90s"},
		"a period of centuries": {pod: grace(1<<62, pod()), grace: "31536000s"},
		"a hook":                {pod: hooked, grace: "30s", preStop: "true"},
		"an explicit step-down": {pod: pod("on-loss", "exec", "on-delete", "step-down"), retire: "true"},
	} {
		c := sidecar(t, inject(t, tc.pod).Pod)
		got := [...]string{env(c, "PODLEASE_GRACE_PERIOD"), env(c, "PODLEASE_PRE_STOP"), env(c, "PODLEASE_RETIRE")}
		if want := [...]string{tc.grace, tc.preStop, tc.retire}; got != want {
			t.Errorf("%s: grace period, hook and retire are %q, want %q", name, got, want)
		}
	}
}

func TestSidecarLearnsHowLongTheHookOfAServerSleeps(t *testing.T) {
	runs := func(words ...string) *corev1.LifecycleHandler {
		return &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: words}}
	}
	sleeps := &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 1}}
	for name, tc := range map[string]struct {
		hook *corev1.LifecycleHandler
		keys []string
		want string
	}{
		"Kubernetes sleeps":       {hook: sleeps, want: "1s"},
		"a program sleeps":        {hook: runs("/bin/sleep", "2.5"), want: "2.5s"},
		"a shell sleeps":          {hook: runs("sh", "-c", `sleep "10s";`), want: "10s"},
		"beyond the grace period": {hook: runs("sleep", "1m"), want: "30s"},
		"a variable has the time": {hook: runs("sh", "-c", "sleep $1")},
		"the hook does more":      {hook: runs("sh", "-c", "sleep 5; nginx -s quit")},
		"no hook":                 {},
		"podlease adds its own":   {keys: []string{"on-delete", "drain"}},
		"a fast hand-over":        {hook: runs("sleep", "5"), keys: []string{"on-delete", "step-down"}},
		"a worker":                {hook: sleeps, keys: []string{"mode", "worker"}},

		// The forwarder lets the signal wait for a sixth of its own wait, and then begins to count down to its resets.
		"a short forward-wait": {hook: runs("sleep", "5"), keys: []string{"forward-wait", "12s"}, want: "2s"},
		"a sleep within it":    {hook: sleeps, keys: []string{"forward-wait", "12s"}, want: "1s"},
		"little grace is left": {hook: runs("sleep", "29"), keys: []string{"forward-wait", "12s"}, want: "29s"},
		"a long forward-wait":  {hook: runs("sleep", "10"), keys: []string{"forward-wait", "2m"}, want: "10s"},
	} {
		p := pod(append([]string{"mode", "server"}, tc.keys...)...)
		p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
		p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: tc.hook}
		p = inject(t, p).Pod
		wantSame(t, name, env(sidecar(t, p), "PODLEASE_PRE_STOP_SLEEP"), tc.want)
		wantSame(t, name+": another call", inject(t, p).Pod, p)
	}
}

func TestStopSignalComesFromTheAnnotationOrTheContainer(t *testing.T) {
	for annotation, want := range map[string]string{"": "SIGQUIT", "INT": "INT"} {
		p := pod("on-loss", "exec")
		if annotation != "" {
			p = pod("on-loss", "exec", "stop-signal", annotation)
		}
		p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{StopSignal: new(corev1.SIGQUIT)}
		if got := env(&inject(t, p).Pod.Spec.Containers[0], "PODLEASE_STOP_SIGNAL"); got != want {
			t.Errorf("with the annotation %q, the stop signal is %q, want %q", annotation, got, want)
		}
	}
	refused(t, pod("on-loss", "exec", "stop-signal", "STOP"), "stop-signal", `"STOP"`, "QUIT")
}

func TestWrapperOfAProbeTakesNoTimeFromTheApp(t *testing.T) {
	p := pod("on-loss", "exec")
	p.Spec.Containers[0].ReadinessProbe = &corev1.Probe{
		TimeoutSeconds: 2, ProbeHandler: corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{"/check"}}},
	}
	app := &inject(t, p).Pod.Spec.Containers[0]
	if outer, own := app.ReadinessProbe.TimeoutSeconds, podview.ReadinessOf(app).TimeoutSeconds; outer != 3 || own != 2 {
		t.Errorf("the kubelet allows %d s and the app has %d s, want 3 s and 2 s", outer, own)
	}
}
