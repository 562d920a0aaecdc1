package roles

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/testkit/stored"
)

func TestAStoredPodKeepsItsUsersPriority(t *testing.T) {
	for name, c := range map[string]struct {
		file      string
		set, want string // podlease.io/priority
		effective int
	}{
		"a positive priority":          {file: "17816d3/pod.yaml", want: "10"},
		"overwritten":                  {file: "94a6fc4/pod-lowered.yaml"},
		"overwritten and saved":        {file: "40152bb/pod-lowered.yaml", want: "-7", effective: -7},
		"the same as a borrowed value": {file: "ee6a250/pod.yaml", set: "-100", want: "-100", effective: -100},
	} {
		pod := stored.Object[corev1.Pod](t, c.file)
		if c.set != "" {
			pod.Annotations[annotations.Priority] = c.set
		}
		for i, reason := range []lowering{nodeCordoned, nodeCordoned, appNotRunning, "", ""} {
			if got := ownPriority(cached(t, pod)[0]); got != c.effective {
				t.Errorf("%s, before plan %d: the priority is %d, want %d", name, i, got, c.effective)
			}
			applyTo(pod, priorityChanges(cached(t, pod), ranks{pod.UID: reason}, 0)[pod.UID])
			if got := pod.Annotations[annotations.Priority]; got != c.want {
				t.Errorf("%s, after plan %d: the annotation is %q, want %q", name, i, got, c.want)
			}
		}
		for _, key := range []string{annotations.Lowered, annotations.PriorityLimit, annotations.SavedPriority} {
			if value, found := pod.Annotations[key]; found {
				t.Errorf("%s: %s=%s stays", name, key, value)
			}
		}
	}
}

// With another key, the pause would end for new Pods.
func TestAStoredPauseOfALockHolds(t *testing.T) {
	trimmed, _ := TrimPauses(stored.Object[corev1.ConfigMap](t, "40152bb/paused.yaml"))
	record := trimmed.(*corev1.ConfigMap)
	if _, found := record.Data[pauses.Key("shop/orders")]; !found || record.Name != pauses.ConfigMap {
		t.Errorf("ConfigMap %s has %v, want %s with %s",
			record.Name, record.Data, pauses.ConfigMap, pauses.Key("shop/orders"))
	}
	reasons := pauses.ReasonsOf(cached(t, stored.Object[corev1.Pod](t, "40152bb/pod-paused.yaml"))[0].Annotations)
	if !reasons.Lock || reasons.WithLock(true).Annotations()[annotations.Paused] != annotations.True {
		t.Errorf("the Pod of the paused lock has the reasons %+v", reasons)
	}
	if got := reasons.WithLock(false).Annotations()[annotations.Paused]; got != annotations.False {
		t.Errorf("after a resume, paused is %q", got)
	}
}

// The sidecar of such a Pod may follow only podlease.io/paused. Without it, it would contend on other nodes.
func TestAStoredConflictKeepsItsPodPaused(t *testing.T) {
	for file, usersValue := range map[string]string{
		"ee6a250/pod-conflict.yaml":        annotations.False,
		"3f9b1bb/pod-conflict.yaml":        annotations.False,
		"3f9b1bb/pod-conflict-paused.yaml": annotations.True,
	} {
		pod := stored.Object[corev1.Pod](t, file)
		write := func(change func(*pauses.Reasons)) string {
			reasons := pauses.ReasonsOf(cached(t, pod)[0].Annotations)
			change(&reasons)
			applyTo(pod, difference(pod.Annotations, reasons.Annotations()))
			return pod.Annotations[annotations.Paused]
		}
		for range 2 {
			if got := write(func(*pauses.Reasons) {}); got != annotations.True {
				t.Errorf("%s: in the conflict, paused is %q", file, got)
			}
		}
		if got := write(func(r *pauses.Reasons) { r.Conflict = "" }); got != usersValue {
			t.Errorf("%s: after the conflict, paused is %q, want %q", file, got, usersValue)
		}
	}
}

func TestAStoredTrialIsReadWhole(t *testing.T) {
	for file, isRead := range map[string]func(podview.Trial) bool{
		"3f9b1bb/pod-trial.yaml": func(r podview.Trial) bool {
			return slices.Equal(r.Interruptions, []string{string(termEnded)})
		},
		"34d33d1f/pod-failed.yaml":        func(r podview.Trial) bool { return !r.Began.IsZero() },
		"1d8dc42/pod-trial.yaml":          func(r podview.Trial) bool { return r.RepeatAt.After(time.Unix(0, 0)) },
		"1d8dc42/pod-trial-repeated.yaml": func(r podview.Trial) bool { return r.Repeated != "" },
	} {
		pod := stored.Object[corev1.Pod](t, file)
		if r := podview.ReadTrial(cached(t, pod)[0]); !isRead(r) || r.String() != pod.Annotations[annotations.Trial] {
			t.Errorf("%s: read %+v from %s", file, r, pod.Annotations[annotations.Trial])
		}
	}
}

func TestAStoredFailureKeepsItsCause(t *testing.T) {
	pod := stored.Object[corev1.Pod](t, "34d33d1f/pod-failed.yaml")
	want := podview.Condition(pod, annotations.CommandWorks)
	f := facts{
		pods: cached(t, pod), newest: map[string]revision{workloadOf(pod): {name: podview.Revision(pod)}},
		roleLabel: annotations.Role, now: want.LastTransitionTime.Add(time.Hour),
	}
	got := makePlan(f).conditions[pod.UID]
	if want.Message == "" || got.Reason != want.Reason || got.Message != want.Message {
		t.Errorf("the condition becomes %+v, want %+v", got, want)
	}
}
