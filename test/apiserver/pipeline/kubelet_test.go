package pipeline_test

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

const machine = "machine"

// startMachine creates the only Node, and sends its heartbeats.
func (c *cluster) startMachine(t *testing.T) {
	meta := metav1.ObjectMeta{Name: machine}
	ready := corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}
	node := &corev1.Node{ObjectMeta: meta, Status: ready}
	_, err := c.admin.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{})
	must(t, err)

	leases := c.admin.CoordinationV1().Leases(corev1.NamespaceNodeLease)
	lease, err := leases.Create(t.Context(), &coordinationv1.Lease{ObjectMeta: meta, Spec: coordinationv1.LeaseSpec{
		HolderIdentity: new(machine), LeaseDurationSeconds: new(int32(40)),
	}}, metav1.CreateOptions{})
	must(t, err)
	go wait.UntilWithContext(t.Context(), func(ctx context.Context) {
		lease.Spec.RenewTime = new(metav1.NowMicro())
		if renewed, err := leases.Update(ctx, lease, metav1.UpdateOptions{}); err == nil {
			lease = renewed
		}
	}, 2*time.Second)
}

// kubelet plays the scheduler, the kubelet, the sidecars and Redis for the Pods of one namespace. It ignores
// the errors of its writes, because the next step repeats them.
type kubelet struct {
	*cluster
	namespace string

	mu        sync.Mutex
	apps      map[types.UID]*app
	holder    *app
	needsGood bool // a Pod of a good release must exist from now on
	lostGood  bool
	full      bool // no further Pod of a good release fits, until a crashing release comes

	nextStop   time.Duration // how long the app takes to stop after the next term
	stopsUntil time.Time     // the lease stays held, although no Pod is active
}

// app is the app container of a Pod, with its sidecar.
type app struct {
	pod     *corev1.Pod
	release release

	created, startsAt time.Time
	runsSince         time.Time // zero while the container does not run
	exits             int32
	lastExit          *corev1.ContainerStateTerminated

	activeSince, restsUntil time.Time
	fails                   bool   // in this term
	stepDown                string // the last request
}

func (c *cluster) startKubelet(t *testing.T, namespace string) *kubelet {
	k := &kubelet{cluster: c, namespace: namespace, apps: map[types.UID]*app{}}
	go wait.UntilWithContext(t.Context(), k.step, 300*time.Millisecond)
	return k
}

// workingVersion returns the version of the Pod that is active, Ready and not about to fail, or 0.
func (k *kubelet) workingVersion(t *testing.T) (version int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.holder == nil || k.holder.fails {
		return 0
	}
	pod, err := k.admin.CoreV1().Pods(k.namespace).Get(t.Context(), k.holder.pod.Name, metav1.GetOptions{})
	must(t, err)
	if podview.Condition(pod, corev1.PodReady).Status == corev1.ConditionTrue {
		version, _ = strconv.Atoi(pod.Labels["version"])
	}
	return version
}

// activeRelease returns the release of the Pod that has the label active, or nothing.
func (k *kubelet) activeRelease() release {
	pods, _ := k.pods.Pods(k.namespace).List(labels.Set{annotations.Role: annotations.RoleActive}.AsSelector())
	if len(pods) == 0 {
		return ""
	}
	return release(pods[0].Labels["release"])
}

func (k *kubelet) crashHolder() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.holder.fails = true
}

func (k *kubelet) slowDownNextStop(to time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.nextStop = to
}

func (k *kubelet) fillMachine() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.full = true
}

func (k *kubelet) watchGoodPods() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.needsGood = true
}

func (k *kubelet) lostLastGoodPod() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.lostGood
}

func (k *kubelet) step(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	pods, _ := k.pods.Pods(k.namespace).List(labels.Everything())
	maps.DeleteFunc(k.apps, func(uid types.UID, _ *app) bool {
		return !slices.ContainsFunc(pods, func(p *corev1.Pod) bool { return p.UID == uid })
	})
	isGood := func(p *corev1.Pod) bool { return release(p.Labels["release"]) == good && p.DeletionTimestamp == nil }
	k.lostGood = k.lostGood || (k.needsGood && !slices.ContainsFunc(pods, isGood))

	for _, pod := range pods {
		if pod.Spec.NodeName == "" {
			k.schedule(ctx, pod)
			continue
		}
		if k.apps[pod.UID] == nil {
			k.apps[pod.UID] = &app{release: release(pod.Labels["release"]), created: now, startsAt: now.Add(time.Second)}
		}
		k.apps[pod.UID].pod = pod
		k.runApp(k.apps[pod.UID], now)
	}
	k.elect(now)
	for _, a := range k.apps {
		k.report(ctx, a, now)
	}
}

func (k *kubelet) schedule(ctx context.Context, pod *corev1.Pod) {
	pods := k.admin.CoreV1().Pods(k.namespace)
	r := release(pod.Labels["release"])
	k.full = k.full && r != crashing
	if r != unschedulable && !k.full {
		_ = pods.Bind(ctx, &corev1.Binding{
			ObjectMeta: metav1.ObjectMeta{Name: pod.Name}, Target: corev1.ObjectReference{Name: machine},
		}, metav1.CreateOptions{})
	} else if pod = pod.DeepCopy(); setCondition(pod, corev1.PodScheduled, false, corev1.PodReasonUnschedulable) {
		_, _ = pods.UpdateStatus(ctx, pod, metav1.UpdateOptions{})
	}
}

func (k *kubelet) runApp(a *app, now time.Time) {
	if a.runsSince.IsZero() && now.After(a.startsAt) && a.release != withoutImage {
		a.runsSince = now
	}
	asked := a.stepDown != a.pod.Annotations[annotations.StepDown]
	a.stepDown = a.pod.Annotations[annotations.StepDown]

	switch {
	case a != k.holder:
		return
	case a.fails:
		a.lastExit = &corev1.ContainerStateTerminated{
			ExitCode: 1, StartedAt: stamp(a.runsSince), FinishedAt: stamp(now),
		}
		// The kubelet restarts a container at once, and then after 10 s, 20 s and so on.
		a.runsSince, a.startsAt = time.Time{}, now.Add(time.Second)
		if a.exits++; a.exits > 1 {
			a.startsAt = now.Add(min(10*time.Second<<(a.exits-2), 5*time.Minute))
		}
	case !asked && a.pod.DeletionTimestamp == nil && k.config() != cutsOffRedis:
		return
	}
	k.stopsUntil, k.nextStop = now.Add(k.nextStop), 0
	k.holder, a.activeSince, a.restsUntil = nil, time.Time{}, now.Add(5*time.Second)
}

// elect gives a free lease to a standby of the highest rank. The app then starts, and reads its ConfigMap.
func (k *kubelet) elect(now time.Time) {
	standbys := slices.DeleteFunc(slices.Collect(maps.Values(k.apps)), func(a *app) bool {
		return a.runsSince.IsZero() || a.pod.DeletionTimestamp != nil || now.Before(a.restsUntil)
	})
	config := k.config()
	held := k.holder != nil || now.Before(k.stopsUntil)
	if held || len(standbys) == 0 || config == "" || config == cutsOffRedis {
		return
	}
	a := slices.MaxFunc(standbys, func(a, b *app) int { return a.rank() - b.rank() })
	k.holder, a.activeSince = a, now
	a.fails = a.release == crashing || config == badConfigMap
}

// config returns what the ConfigMap says, or nothing if it does not exist.
func (k *kubelet) config() release {
	config, err := k.configMaps.ConfigMaps(k.namespace).Get("orders")
	if err != nil {
		return ""
	}
	return release(config.Data["config"])
}

func (a *app) rank() int {
	limit, _ := strconv.Atoi(a.pod.Annotations[annotations.PriorityLimit])
	if a.fails {
		return min(limit, timing.LowestPriority)
	}
	return limit
}

func (k *kubelet) report(ctx context.Context, a *app, now time.Time) {
	pods := k.admin.CoreV1().Pods(k.namespace)
	pod := a.status()
	if !equality.Semantic.DeepEqual(pod, a.pod) {
		_, _ = pods.UpdateStatus(ctx, pod, metav1.UpdateOptions{})
	}
	if pod.DeletionTimestamp != nil && now.After(a.restsUntil) {
		_ = pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))
	}
}

// status returns the Pod with all that its kubelet and its sidecar write.
func (a *app) status() *corev1.Pod {
	pod := a.pod.DeepCopy()
	runs, active := !a.runsSince.IsZero(), !a.activeSince.IsZero()
	pod.Labels[annotations.Role] = annotations.RoleStandby
	delete(pod.Annotations, annotations.ActiveSince)
	reason := "Standby"
	if active {
		pod.Labels[annotations.Role], reason = annotations.RoleActive, "Active"
		pod.Annotations[annotations.ActiveSince] = a.activeSince.UTC().Format(time.RFC3339)
	}
	setCondition(pod, annotations.ActiveCondition, active, reason)

	// The API server connects to no Pod on loopback, so the tool reads the roles from the Pods.
	pod.Status.Phase, pod.Status.PodIP, pod.Status.StartTime = corev1.PodRunning, "127.0.0.9", new(stamp(a.created))
	ready := runs && (!active || a.release != neverReady) // podlease exec answers the probe of a standby
	container := corev1.ContainerStatus{Name: "app", Ready: ready, Started: &runs, RestartCount: a.exits}
	container.LastTerminationState.Terminated = a.lastExit
	switch {
	case runs:
		container.State = runningSince(a.runsSince)
	case a.exits > 0:
		container.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		container.RestartCount--
	case a.release == withoutImage:
		pod.Status.Phase = corev1.PodPending
		container.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}
	default:
		pod.Status.Phase = corev1.PodPending
		container.State.Waiting = &corev1.ContainerStateWaiting{Reason: "PodInitializing"}
	}
	sidecar := corev1.ContainerStatus{
		Name: podview.ContainerName, Ready: active || !podview.ReadyWhenActive(pod), Started: new(true),
		State: runningSince(a.created),
	}
	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{sidecar}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{container}

	isClosed := func(gate corev1.PodReadinessGate) bool {
		return podview.Condition(pod, gate.ConditionType).Status != corev1.ConditionTrue
	}
	if ready && sidecar.Ready && !slices.ContainsFunc(pod.Spec.ReadinessGates, isClosed) {
		setCondition(pod, corev1.PodReady, true, "")
	} else {
		setCondition(pod, corev1.PodReady, false, "ContainersNotReady")
	}
	return pod
}

// stamp drops what the API server does not store.
func stamp(t time.Time) metav1.Time { return metav1.NewTime(t.Truncate(time.Second)) }

func runningSince(t time.Time) corev1.ContainerState {
	return corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: stamp(t)}}
}

func setCondition(pod *corev1.Pod, kind corev1.PodConditionType, isTrue bool, reason string) (changed bool) {
	want := corev1.PodCondition{
		Type: kind, Status: corev1.ConditionFalse, Reason: reason, LastTransitionTime: metav1.Now(),
	}
	if isTrue {
		want.Status = corev1.ConditionTrue
	}
	if podview.Condition(pod, kind).Status == want.Status {
		return false
	}
	others := slices.DeleteFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == kind })
	pod.Status.Conditions = slices.Concat(others, []corev1.PodCondition{want})
	return true
}
