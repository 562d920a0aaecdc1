package injection_test

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

const eachTerm = "hook/preStop-each-term"

func runs(words ...string) *corev1.LifecycleHandler {
	return &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: words}}
}

func withHooks(p *corev1.Pod, postStart, preStop *corev1.LifecycleHandler) *corev1.Pod {
	p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PostStart: postStart, PreStop: preStop}
	p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
	return p
}

func TestPodleaseExecGetsEachKindOfHook(t *testing.T) {
	const tool = "/run/podlease/podlease|exec|hook|"
	get := func(host string) *corev1.LifecycleHandler {
		return &corev1.LifecycleHandler{HTTPGet: &corev1.HTTPGetAction{
			Host: host, Path: "/warm", Port: intstr.FromString("http"),
			HTTPHeaders: []corev1.HTTPHeader{{Name: "Key", Value: "$(KEY)"}},
		}}
	}
	for want, hook := range map[string]*corev1.LifecycleHandler{
		"sh|-c|echo $(NAME) $$|": runs("sh", "-c", "echo $(NAME) $$", ""),
		tool + "--sleep=7s":      {Sleep: &corev1.SleepAction{Seconds: 7}},
		tool + "--await-port=2s|--header=Key: $(KEY)|http://127.0.0.1:8080/warm": get(""),
		tool + "--await-port=2s|--header=Key: $(KEY)|http://[fd00::1]:8080/warm": get("fd00::1"),
	} {
		r := inject(t, withHooks(pod("mode", "server"), hook, nil))
		app := &r.Pod.Spec.Containers[0]
		words, _ := url.QueryUnescape(env(app, "PODLEASE_POST_START_HOOK"))
		if got := strings.ReplaceAll(words, "\x1f", "|"); got != want {
			t.Errorf("podlease exec gets %q, want %q", got, want)
		}
		if app.Lifecycle.PostStart != nil || len(r.Warnings) > 0 {
			t.Errorf("%s: the kubelet keeps %v, with the warnings %q", want, app.Lifecycle.PostStart, r.Warnings)
		}
		if forwarder := &r.Pod.Spec.InitContainers[0]; env(forwarder, "PODLEASE_SHARED_PORTS") != "http" {
			t.Errorf("%s: a standby's forwarder leaves the app's port to the kubelet", want)
		}
	}
}

func TestOnlyAnAcceptedPreStopHookFollowsTheTerm(t *testing.T) {
	for name, tt := range map[string]struct {
		pod     *corev1.Pod
		hook    *corev1.LifecycleHandler
		follows bool
	}{
		"the new name":            {pod("mode", "worker", "accept", eachTerm), runs("save"), true},
		"both names":              {pod("mode", "worker", "accept", "hook/preStop,"+eachTerm), runs("save"), true},
		"the kubelet's name":      {pod("mode", "worker", "accept", "hook/preStop"), runs("save"), false},
		"no name":                 {pod("mode", "worker"), runs("save"), false},
		"a hook that sleeps":      {pod("mode", "worker", "accept", eachTerm), runs("sh", "-c", "sleep 5"), false},
		"an app that always runs": {pod("accept", eachTerm), runs("save"), false},
	} {
		p := inject(t, withHooks(tt.pod, nil, tt.hook)).Pod
		app := &p.Spec.Containers[0]
		want, words := tt.hook, ""
		if tt.follows {
			want, words = runs("/run/podlease/podlease", "exec", "hook", "--sidecar=http://127.0.0.1:8484"), "save"
		}
		if got := env(app, "PODLEASE_PRE_STOP_HOOK"); got != words || !reflect.DeepEqual(app.Lifecycle.PreStop, want) {
			t.Errorf("%s: podlease exec gets %q and the kubelet %v, want %q and %v",
				name, got, app.Lifecycle.PreStop, words, want)
		}
	}
}

func TestOtherContainersKeepTheirHooks(t *testing.T) {
	p := pod("mode", "worker", "accept", eachTerm, "app-container", "app")
	hooks := &corev1.Lifecycle{PostStart: runs("warm"), PreStop: runs("save")}
	p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "helper", Lifecycle: hooks})
	if got := inject(t, p).Pod.Spec.Containers[1].Lifecycle; !reflect.DeepEqual(got, hooks) {
		t.Errorf("the helper has %v, want %v", got, hooks)
	}
}

func TestASecondCallKeepsTheHooks(t *testing.T) {
	first := inject(t, withHooks(pod("mode", "server", "accept", eachTerm), runs("warm"), runs("save"))).Pod
	if second := inject(t, first).Pod; !reflect.DeepEqual(second.Spec, first.Spec) {
		t.Errorf("the second call gives\n%v\nwant\n%v", second.Spec, first.Spec)
	}

	ofOtherWebhook := runs("register")
	first.Spec.Containers[0].Lifecycle.PostStart = ofOtherWebhook
	if got := inject(t, first).Pod.Spec.Containers[0].Lifecycle.PostStart; !reflect.DeepEqual(got, ofOtherWebhook) {
		t.Errorf("the hook of another webhook has become %v", got)
	}
}

func TestThePodIsNotReadyDuringPostStart(t *testing.T) {
	inDaemonSet := pod("mode", "worker")
	inDaemonSet.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "agent", Controller: new(true)},
	}
	for want, p := range map[string]*corev1.Pod{
		"/readyz?started=true": pod("mode", "worker"),
		"/leader?started=true": pod("mode", "worker", "readiness", "active"),
		"/readyz":              inDaemonSet, // which would replace an unready old Pod after a failed trial
	} {
		c := sidecar(t, inject(t, withHooks(p, runs("warm"), nil)).Pod)
		if got := c.ReadinessProbe.HTTPGet.Path; got != want {
			t.Errorf("the sidecar's probe asks %s, want %s", got, want)
		}
		if env(c, "PODLEASE_POST_START") != "true" || env(c, "PODLEASE_POD_PROBES") != "[]" {
			t.Errorf("%s: the sidecar does not wait for the hook: %v", want, c.Env)
		}
	}
}

// The kernel is the judge: podlease refuses exactly the hooks with which no program starts.
func TestAHookIsRefusedOnlyIfItsVariableIsTooLong(t *testing.T) {
	if runtime.GOOS != "linux" || os.Getpagesize() != 4096 {
		t.Skip("the limit is that of Linux with pages of 4 KiB")
	}
	const name = "PODLEASE_POST_START_HOOK"
	withScript := func(script string) *corev1.Pod { return withHooks(pod("mode", "server"), runs(script), nil) }
	starts := func(value string) bool {
		cmd := exec.CommandContext(t.Context(), "true")
		cmd.Env = []string{name + "=" + value}
		return cmd.Run() == nil
	}

	longest := strings.Repeat("a", 128<<10-len(name)-2)
	value := env(&inject(t, withScript(longest)).Pod.Spec.Containers[0], name)
	if !starts(value) || starts(value+"a") {
		t.Fatalf("a value of %d bytes is not the longest with which a program starts", len(value))
	}
	refused(t, withScript(longest+"a"), "lifecycle.postStart", "128 KiB", "move the script into a file")
	refused(t, withScript(strings.Repeat("$", 50<<10)), "after its encoding")
}

func TestStartupProbesThatRepeatAVariableAreRefused(t *testing.T) {
	withProbes := func(containers, repeats int) *corev1.Pod {
		p := pod("mode", "worker", "app-container", "app")
		for n := range containers {
			p.Spec.Containers = append(p.Spec.Containers, corev1.Container{
				Name: fmt.Sprint("c", n), Env: []corev1.EnvVar{{Name: "A", Value: strings.Repeat("a", 1000)}},
				StartupProbe: &corev1.Probe{ProbeHandler: corev1.ProbeHandler{Exec: runs(strings.Repeat("$(A)", repeats)).Exec}},
			})
		}
		return p
	}
	inject(t, withProbes(4, 130))
	refused(t, withProbes(1, 132), "containers[c0].startupProbe", "128 KiB")
	refused(t, withProbes(5, 130), "containers[c4].startupProbe", "512 KiB")
}
