package advice_test

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// Pod templates, as pairs of a key and a value.
const (
	plain       = ""
	worker      = "mode worker"
	oneStandby  = "mode worker standbys 1"
	twoStandbys = "mode worker standbys 2"
	// notSelected ends a template that webhook.objectSelector leaves out.
	notSelected = " not selected"
)

// life is a Deployment or StatefulSet in a story. The story plays its user and Kubernetes.
type life struct {
	*testing.T
	kind string

	exists     bool
	template   string
	replicas   int32
	generation int64
	// What the next writes have: an owner, and a paused rollout or a partition.
	owners   []metav1.OwnerReference
	heldBack bool
	// The status: the generation that it is about, and the numbers of all, updated and Ready Pods.
	observed            int64
	all, updated, ready int32
	pods                []corev1.Pod
}

func (l *life) workload() advice.Workload {
	meta := metav1.ObjectMeta{Namespace: "shop", Name: "orders", Generation: l.generation, OwnerReferences: l.owners}
	pod := template()
	pairs, leftOut := strings.CutSuffix(l.template, notSelected)
	pod.Annotations, pod.Spec.Containers[0].ReadinessProbe = map[string]string{}, nil
	for pair := range slices.Chunk(strings.Fields(pairs), 2) {
		pod.Annotations[annotations.Prefix+pair[0]] = pair[1]
	}
	var object any = &appsv1.Deployment{
		ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Replicas: new(l.replicas), Template: pod, Paused: l.heldBack},
		Status: appsv1.DeploymentStatus{
			ObservedGeneration: l.observed, Replicas: l.all, UpdatedReplicas: l.updated, UnavailableReplicas: l.all - l.ready,
		},
	}
	if l.kind == "StatefulSet" {
		spec := appsv1.StatefulSetSpec{Replicas: new(l.replicas), Template: pod}
		if l.heldBack {
			spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1))}
		}
		object = &appsv1.StatefulSet{ObjectMeta: meta, Spec: spec, Status: appsv1.StatefulSetStatus{
			ObservedGeneration: l.observed, Replicas: l.all, UpdatedReplicas: l.updated, ReadyReplicas: l.ready,
		}}
	}
	w, _ := advice.AsWorkload(object)
	if leftOut {
		return w.InjectedOnlyIf(labels.Nothing())
	}
	return w
}

// write passes both webhooks. It expects the stored count, and one warning about it for each text.
func (l *life) write(template string, replicas, want int32, warnings ...string) {
	l.Helper()
	write := advice.Write{Pods: l.pods}
	if l.exists {
		write.Stored = l.workload()
	}
	l.template, l.replicas = template, replicas
	write.Written = l.workload()
	var findings []podplan.Finding
	l.replicas, findings = write.Decide()
	write.Written = l.workload()
	l.exists, l.generation = true, l.generation+1
	if l.replicas != want {
		l.Errorf("%q with %d replicas got %d, want %d", template, replicas, l.replicas, want)
	}
	ofWrite := slices.DeleteFunc(write.Written.Findings(advice.Cluster{Write: write}, advice.Apply),
		func(f advice.Finding) bool { return f.Audience != advice.Apply || f.Kind == "podlease-removed" })
	for _, f := range slices.Backward(findings) {
		ofWrite = slices.Insert(ofWrite, 0, advice.Finding{Finding: f})
	}
	l.expect(ofWrite, warnings...)
}

func (l *life) expect(findings []advice.Finding, warnings ...string) {
	l.Helper()
	if got := podplan.Texts(findings); !slices.EqualFunc(got, warnings, strings.Contains) {
		l.Errorf("%q: warnings %q, want %q", l.template, got, warnings)
	}
}

func (l *life) missingStandby() []advice.Finding {
	return slices.DeleteFunc(advice.CheckOffline(l.workload(), recent, advice.Doctor).Findings,
		func(f advice.Finding) bool { return f.Kind != podplan.StandbyMissing })
}

// runs stores a workload without the webhooks, as kubectl scale does, and finishes its rollout.
func (l *life) runs(template string, replicas int32) {
	l.exists, l.template, l.replicas = true, template, replicas
	l.generation++
	l.status(replicas, replicas, replicas)
}

func (l *life) status(all, updated, ready int32) {
	l.observed, l.all, l.updated, l.ready = l.generation, all, updated, ready
}

// addPod adds a Pod without podlease that the selector matches.
func (l *life) addPod(owner string) *corev1.Pod {
	l.pods = append(l.pods, corev1.Pod{ObjectMeta: metav1.ObjectMeta{
		Name: owner + "-0", GenerateName: owner + "-", OwnerReferences: ownedBy("apps/v1", "StatefulSet", owner),
	}})
	return &l.pods[len(l.pods)-1]
}

// Parts of warnings.
const (
	secondApply = "add the mode first, and podlease.io/standbys in a second apply"
	unfinished  = "the last rollout has not finished"
	oldPod      = "a Pod runs its app without podlease"
)

var standbyStories = map[string]func(*life){
	"a new workload gets its standbys": func(l *life) { l.write(twoStandbys, 1, 3) },
	"on-loss: exec without a mode counts": func(l *life) {
		l.write("inject true on-loss exec standbys 1", 1, 2)
	},
	"standbys that would run the app are never added": func(l *life) {
		for _, template := range []string{
			"standbys 1", "on-loss exec standbys 1", "inject true standbys 1", "mode ask standbys 1",
			oneStandby + " on-loss none", oneStandby + " inject false", worker + " standbys 0", worker + " standbys 01",
		} {
			l.exists = false
			l.write(template, 1, 1)
		}
	},
	"the mode comes first, and the standby in a second apply": func(l *life) {
		l.runs(plain, 1)
		l.write(worker, 1, 1)
		l.status(1, 1, 1)
		l.write(oneStandby, 1, 2)
	},
	"both in one apply add no Pod, until a write after the rollout": func(l *life) {
		l.runs(plain, 1)
		l.write(oneStandby, 1, 1, secondApply)
		l.write(oneStandby, 1, 1, unfinished) // the status is still about the old template
		for _, s := range [][3]int32{{1, 0, 1}, {2, 1, 2}, {0, 0, 0}, {1, 1, 0}} {
			l.status(s[0], s[1], s[2])
			l.write(oneStandby, 1, 1, unfinished)
		}
		l.status(1, 1, 1)
		l.expect(l.missingStandby(), "kubectl patch "+strings.ToLower(l.kind)+"/orders --namespace shop")
		l.write(oneStandby, 1, 2)
	},
	"a template that the installation does not inject has no standby": func(l *life) {
		l.runs(oneStandby, 2)
		l.write(oneStandby+notSelected, 2, 1, "lowers replicas from 2 to 1")
		l.status(1, 1, 1)
		l.write(oneStandby, 1, 1, secondApply)
	},
	"a sidecar alone does not stop a standby's app": func(l *life) {
		l.runs("mode ask", 1)
		l.write(oneStandby, 1, 1, secondApply)
	},
	"without Pods, one apply is enough": func(l *life) {
		l.runs(plain, 0)
		l.write(oneStandby, 1, 2)
	},
	"0 replicas count only when the Pods are gone": func(l *life) {
		l.runs(plain, 0)
		l.status(1, 1, 1)
		l.write(oneStandby, 1, 1, unfinished)
	},
	"a Pod that Kubernetes cannot create yet counts": func(l *life) {
		l.runs(plain, 1)
		l.status(0, 0, 0)
		l.write(oneStandby, 1, 1, secondApply)
	},
	"a rollout that is held back would start old Pods": func(l *life) {
		l.heldBack = true
		l.runs(worker, 0)
		l.write(oneStandby, 1, 1, "from the old template")
	},
	"an orphan without podlease keeps a new workload at one": func(l *life) {
		l.addPod("orders").OwnerReferences = nil
		l.write(oneStandby, 1, 1, oldPod)
	},
	"so does a Pod that has missed the webhook": func(l *life) {
		l.runs(worker, 1)
		l.addPod("orders")
		l.write(oneStandby, 1, 1, oldPod)
	},
	"guarded Pods, deleted ones and those of others do not": func(l *life) {
		l.runs(worker, 1)
		guarded := l.addPod("orders")
		guarded.Labels = map[string]string{annotations.Injected: annotations.True}
		guarded.Annotations = map[string]string{annotations.Mode: "worker", annotations.OnLoss: annotations.OnLossExec}
		l.addPod("orders").DeletionTimestamp = new(metav1.Now())
		l.addPod("orders-cache")
		l.addPod("debug").OwnerReferences = nil
		l.write(oneStandby, 1, 2)
	},
	"later rollouts keep the standby, also unfinished ones": func(l *life) {
		l.runs(oneStandby, 2)
		l.write(oneStandby+" ttl 20s", 1, 2)
		l.status(3, 1, 0)
		l.write(oneStandby, 1, 2)
		l.write(twoStandbys, 1, 2, unfinished)
	},
	"a count of the user's own becomes the standby": func(l *life) {
		l.runs(worker, 3)
		l.status(4, 1, 3)
		l.write(oneStandby, 1, 2)
	},
	"two Pods without podlease are no standby": func(l *life) {
		l.runs(plain, 2)
		l.write(oneStandby, 1, 1, secondApply)
	},
	"the count returns to 1 with the annotation or the mode": func(l *life) {
		for _, template := range []string{
			plain, worker, worker + " standbys 0", "standbys 1", "mode ask standbys 1", oneStandby + " inject false",
		} {
			l.runs(oneStandby, 2)
			l.write(template, 2, 1, "lowers replicas from 2 to 1")
			l.runs(oneStandby, 2)
			l.write(template, 1, 1)
		}
	},
	"a count that a write leaves follows the annotation": func(l *life) {
		l.runs(oneStandby, 2)
		l.write(twoStandbys, 2, 3)
		l.write(oneStandby, 3, 2, "lowers replicas from 3 to 2")
	},
	"each other count stays": func(l *life) {
		for _, c := range []struct{ stored, written int32 }{{2, 0}, {0, 0}, {2, 3}, {3, 3}, {3, 2}, {0, 2}} {
			for _, template := range []string{plain, worker, oneStandby} {
				l.runs(oneStandby, c.stored)
				l.write(template, c.written, c.written)
			}
		}
		l.runs("mode ask standbys 1", 2)
		l.write(plain, 2, 2)
	},
	"an operator keeps its count": func(l *life) {
		l.owners = ownedBy("example.com/v1", "Shop", "main")
		l.write(oneStandby+" lock shop/orders", 1, 1)
		l.expect(l.workload().Findings(recent, advice.Adopt), "its owner, the Shop main, scales")
		l.expect(l.missingStandby())
	},
	"an autoscaler is named, even one with a fixed count": func(l *life) {
		l.runs(oneStandby, 2)
		l.expect(l.workload().Findings(advice.Cluster{Autoscalers: []*autoscalingv2.HorizontalPodAutoscaler{{
			ObjectMeta: named, Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
				ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{Kind: l.kind, Name: "orders"}, MaxReplicas: 1,
			},
		}}}, advice.Adopt), "that the autoscaler orders scales")
	},
	"doctor finds a missing standby": func(l *life) {
		l.runs(oneStandby, 2)
		l.expect(l.missingStandby())
		l.status(1, 1, 1)
		l.expect(l.missingStandby(), "only one of 2 Pods")
		l.runs(oneStandby, 1)
		l.expect(l.missingStandby(), "replicas is 1")
		l.runs(oneStandby, 0)
		l.expect(l.missingStandby())
	},
}

func TestStoriesOfStandbys(t *testing.T) {
	for name, story := range standbyStories {
		for _, kind := range []string{"Deployment", "StatefulSet"} {
			t.Run(name+"/"+kind, func(t *testing.T) { story(&life{T: t, kind: kind}) })
		}
	}
}

func TestADaemonSetCannotAskForStandbys(t *testing.T) {
	set := &appsv1.DaemonSet{ObjectMeta: named, Spec: appsv1.DaemonSetSpec{
		Template: template("mode", "worker", "standbys", "1"),
	}}
	expectFinding(t, set, recent, "podlease.io/standbys has no effect on a DaemonSet")
}
