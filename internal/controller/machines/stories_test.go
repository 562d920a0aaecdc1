package machines

import (
	"maps"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

const tick = 100 * time.Millisecond

// world has the Pods a, b and c of one lock, each on a machine with its name. At first a is the
// holder. Their kubelets renew every 10.4 s, the slowest that they may: first at 1 s, 4 s and 7 s.
// No Pod ever answers the controller, as under a NetworkPolicy.
type world struct {
	now      time.Duration
	pods     map[string]*corev1.Pod
	services []corev1.Service
	renewAt  map[string]time.Duration // of the kubelets that reach the API server
	seen     heartbeats
	blind    bool // the API server is down
	marks    []string
}

func newWorld() *world {
	w := &world{pods: map[string]*corev1.Pod{}, renewAt: map[string]time.Duration{}}
	for i, name := range []string{"a", "b", "c"} {
		w.renewAt[name] = time.Duration(1+3*i) * time.Second
		w.pods[name] = &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{UID: types.UID(name), Labels: map[string]string{"app": "web", "pod": name}},
			Spec:       corev1.PodSpec{NodeName: name},
			Status: corev1.PodStatus{
				Conditions:            []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
				InitContainerStatuses: []corev1.ContainerStatus{{Name: podview.ForwarderName}},
			},
		}
	}
	w.label("a")
	w.service("app", "web")
	return w
}

// label gives these Pods the role label active, and the others standby.
func (w *world) label(active ...string) {
	for name, pod := range w.pods {
		pod.Labels[annotations.Role] = annotations.RoleStandby
		if slices.Contains(active, name) {
			pod.Labels[annotations.Role] = annotations.RoleActive
		}
	}
}

func (w *world) service(key, value string) *corev1.ServiceSpec {
	w.services = append(w.services, corev1.Service{Spec: corev1.ServiceSpec{Selector: map[string]string{key: value}}})
	return &w.services[len(w.services)-1].Spec
}

func (w *world) setReady(name string, status corev1.ConditionStatus) {
	w.pods[name].Status.Conditions[0].Status = status
}

func (w *world) silence(machines ...string) {
	for _, name := range machines {
		delete(w.renewAt, name)
	}
}

// outage stops the API server until a second. The controller's watch fails all that time.
func (w *world) outage(until int) {
	w.blind = true
	w.until(until)
	w.blind = false
}

// until lets the time pass until a second.
func (w *world) until(second int) {
	for ; w.now < time.Duration(second)*time.Second; w.now += tick {
		now := time.Unix(1, 0).Add(w.now)
		if w.blind {
			w.seen.allowDelay(now)
		}
		for name, at := range w.renewAt {
			if at != w.now {
				continue
			}
			w.renewAt[name] += 10400 * time.Millisecond
			if !w.blind {
				w.seen.record(name, heartbeat{at: now, duration: 40 * time.Second})
			}
		}
		for _, name := range slices.Sorted(maps.Keys(w.pods)) {
			w.check(name, now)
		}
	}
}

func (w *world) check(name string, now time.Time) {
	all := map[string]candidate{}
	for key, pod := range w.pods {
		all[key] = candidateOf(pod, annotations.Role, w.seen.of(pod.Spec.NodeName), now)
	}
	pod := all[name]
	delete(all, name)
	if decide(pod, slices.Collect(maps.Values(all)), w.services) == mark {
		w.setReady(name, corev1.ConditionFalse)
		w.seen.noteMark(w.pods[name].Spec.NodeName, w.pods[name].UID)
		w.marks = append(w.marks, name+" at "+w.now.String())
	}
}

// Each story begins at 8 s, when all machines have sent one heartbeat, and ends at 200 s. The times
// do not include answerTime.
var stories = map[string]struct {
	story func(*world)
	marks []string
}{
	"slow kubelets cause no mark": {story: func(*world) {}},
	"a standby leaves when its heartbeat is overdue": {
		func(w *world) { w.silence("b") }, []string{"b at 14.5s"},
	},
	"two standbys leave": {
		func(w *world) { w.silence("b", "c") }, []string{"b at 14.5s", "c at 17.5s"},
	},
	"an old sidecar leaves too, because the evidence is the kubelet's": {func(w *world) {
		w.pods["b"].Annotations = map[string]string{annotations.Status: `{"version":"0.0.1","lock":"shop/web"}`}
		w.silence("b")
	}, []string{"b at 14.5s"}},
	"a Pod without a forwarder stays": {story: func(w *world) {
		w.pods["b"].Status.InitContainerStatuses = nil
		w.silence("b")
	}},
	"a former holder that is Ready only while it is active leaves": {func(w *world) {
		w.pods["a"].Status.InitContainerStatuses = nil
		w.pods["a"].Annotations = map[string]string{annotations.Readiness: annotations.ReadinessActive}
		w.silence("a")
		w.until(18)
		w.label("b")
	}, []string{"a at 18s"}},
	"a machine that never sent a heartbeat stays": {story: func(w *world) { w.pods["b"].Spec.NodeName = "virtual" }},

	"the current holder stays": {story: func(w *world) { w.silence("a") }},
	"a former holder leaves when its label is gone": {func(w *world) {
		w.silence("a")
		w.until(17)
		w.label("a", "b")
		w.until(18)
		w.label("b")
	}, []string{"a at 18s"}},
	"a Pod that may have taken over while it could not publish that stays": {story: func(w *world) {
		w.silence("b")
		w.label()
	}},
	"the label of a silent machine does not show who holds the lease": {story: func(w *world) { w.silence("a", "b") }},

	"the last Ready Pod stays": {story: func(w *world) {
		w.services = nil
		w.setReady("a", corev1.ConditionFalse)
		w.pods["c"].DeletionTimestamp = &metav1.Time{}
		w.silence("b")
	}},
	"a Ready Pod on a silent machine is no substitute": {func(w *world) {
		w.setReady("a", corev1.ConditionFalse)
		w.pods["c"].Spec.NodeName = "b"
		w.silence("b")
	}, nil},
	"the last Pod of any Service stays": {story: func(w *world) {
		w.service("pod", "b")
		w.silence("b")
	}},
	"Services that the mark does not change do not count": {func(w *world) {
		w.service("pod", "b").PublishNotReadyAddresses = true
		w.service("app", "other")
		w.silence("b")
	}, []string{"b at 14.5s"}},

	"an outage of Redis ends the term, and marks no Pod": {story: func(w *world) { w.label() }},
	"a machine that dies in an outage of Redis leaves when there is a holder again": {func(w *world) {
		w.label()
		w.silence("b")
		w.until(30)
		w.label("c")
	}, []string{"b at 30s"}},
	"a restarted controller has no evidence against a machine that has sent no heartbeat since": {story: func(w *world) {
		w.seen = heartbeats{}
		w.silence("b")
	}},
	"after an outage of the API server, kubelets may come back late": {story: func(w *world) {
		w.outage(16)
		w.renewAt = map[string]time.Duration{"a": 16 * time.Second, "b": 23 * time.Second, "c": 33 * time.Second}
	}},
	"a machine that dies in an outage of the API server leaves later": {func(w *world) {
		w.silence("b")
		w.outage(12)
	}, []string{"b at 31.9s"}},
	"if only the kubelets lose the API server, the holder stays in the Service": {func(w *world) {
		w.label("c")
		w.silence("a", "b", "c")
	}, []string{"a at 11.5s", "b at 14.5s"}},

	"the kubelet's correction of a mistake stands": {func(w *world) {
		w.silence("b")
		w.until(20)
		w.setReady("b", corev1.ConditionTrue)
	}, []string{"b at 14.5s"}},
	"a machine that comes back and dies again leaves again": {func(w *world) {
		w.silence("b")
		w.until(20)
		w.renewAt["b"] = w.now
		w.setReady("b", corev1.ConditionTrue)
		w.until(21)
		w.silence("b")
	}, []string{"b at 14.5s", "b at 30.5s"}},
	"a long silence is left to Kubernetes": {story: func(w *world) {
		w.label()
		w.silence("b")
		w.until(85)
		w.label("a")
	}},
}

func TestStories(t *testing.T) {
	for name, s := range stories {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			w.until(8)
			s.story(w)
			w.until(200)
			if !slices.Equal(w.marks, s.marks) {
				t.Errorf("marked %q, want %q", w.marks, s.marks)
			}
		})
	}
}
