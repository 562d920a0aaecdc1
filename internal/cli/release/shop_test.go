package release

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// shop is an API server with the workload shop/web, whose revisions are 1, 2 and so on. It refuses pods/proxy.
type shop struct {
	mu       sync.Mutex
	began    time.Time
	kind     string
	revision int // of the template
	pods     []*corev1.Pod
	replicas int32
	edit     func(object map[string]any) // changes the workload's JSON
	refuses  func(path string) int       // returns a status, or 0
	selected cluster.Config
	timeout  time.Duration
	listed   int // counts the Pods in all replies
}

type podEdit = func(*corev1.Pod)

// set replaces the Pod with the name, or adds it as a proven, Ready standby.
func (s *shop) set(name string, revision int, edits ...podEdit) {
	s.remove(name)
	hash := fmt.Sprint(revision)
	owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: s.kind, Name: "web", Controller: new(true)}
	marks := map[string]string{
		"app": "web", annotations.Injected: "true", annotations.Role: "standby", annotations.LockHash: "web",
		appsv1.ControllerRevisionHashLabelKey: hash, podview.TemplateGeneration: hash,
	}
	if s.kind == "Deployment" {
		owner.Kind, owner.Name, marks["pod-template-hash"] = "ReplicaSet", "web-"+hash, hash
	}
	flags := []string{podview.RequireCommandFlag, "--lock=shop/web"}
	runs := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop", Name: name, UID: types.UID(name + hash), Labels: marks,
			CreationTimestamp: metav1.NewTime(s.began.Add(time.Duration(revision-10) * time.Second)),
			OwnerReferences:   []metav1.OwnerReference{owner},
			Annotations:       map[string]string{annotations.Status: `{"lock":"shop/web","app":"app"}`},
		},
		Spec: corev1.PodSpec{
			InitContainers: []corev1.Container{{Name: "podlease", Args: flags}},
			Containers:     []corev1.Container{{Name: "app"}},
			ReadinessGates: []corev1.PodReadinessGate{{ConditionType: annotations.CommandWorks}},
		},
		Status: corev1.PodStatus{
			Phase: corev1.PodRunning, PodIP: "10.0.0.1",
			Conditions: []corev1.PodCondition{
				{Type: annotations.CommandWorks, Status: "True", Reason: annotations.TrialPassed},
				{Type: corev1.PodReady, Status: "True"},
			},
			InitContainerStatuses: []corev1.ContainerStatus{{Name: "podlease", Ready: true, Started: new(true), State: runs}},
			ContainerStatuses:     []corev1.ContainerStatus{{Name: "app", Ready: true, State: runs}},
		},
	}
	for _, edit := range edits {
		edit(pod)
	}
	s.pods = append(s.pods, pod)
}

func (s *shop) remove(name string) {
	s.pods = slices.DeleteFunc(s.pods, func(p *corev1.Pod) bool { return p.Name == name })
}

func active(p *corev1.Pod) {
	p.Labels[annotations.Role] = annotations.RoleActive
	p.Annotations[annotations.ActiveSince] = time.Now().Format(time.RFC3339)
}

func notReady(p *corev1.Pod) {
	p.Status.Conditions[1] = corev1.PodCondition{Type: corev1.PodReady, Status: "False", Reason: "ContainersNotReady"}
}

func annotated(key, value string) podEdit { return func(p *corev1.Pod) { p.Annotations[key] = value } }

func deleting(p *corev1.Pod) { p.DeletionTimestamp = new(metav1.Now()) }

func ended(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }

func asks(p *corev1.Pod) {
	p.Spec.ReadinessGates, p.Status.Conditions[0] = nil, corev1.PodCondition{}
	p.Spec.InitContainers[0].Args = p.Spec.InitContainers[0].Args[1:]
}

func failsRoleProbe(p *corev1.Pod) {
	p.Annotations[annotations.Status] = `{"lock":"shop/web","app":"app","roleProbes":["app"]}`
	p.Status.ContainerStatuses[0].Ready, p.Status.ContainerStatuses[0].Started = false, new(true)
	notReady(p)
}

// judged gives the Pod an unproven condition beside an old Pod that can take over.
func judged(reason, message string, record podview.Trial) podEdit {
	return func(p *corev1.Pod) {
		p.Status.Conditions[0] = corev1.PodCondition{
			Type: annotations.CommandWorks, Status: "False", Reason: reason, Message: message,
		}
		record.CanFail = true
		p.Annotations[annotations.Trial] = record.String()
		notReady(p)
	}
}

var (
	notTried   = judged("CommandNotTried", "", podview.Trial{})
	onTrial    = judged("CommandOnTrial", "", podview.Trial{})
	neverReady = judged(annotations.CommandNotReady, "The command did not become ready", podview.Trial{})
	sharesFate = judged(annotations.CommandFailed, "", podview.Trial{})
)

func exited(from, to time.Time) podEdit {
	return func(p *corev1.Pod) {
		p.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			ExitCode: 1, StartedAt: metav1.NewTime(from), FinishedAt: metav1.NewTime(to),
		}
	}
}

func (s *shop) workload() map[string]any {
	var updated, total, ready int
	for _, p := range s.pods {
		if p.DeletionTimestamp == nil && !podview.Finished(p) && p.Labels["app"] == "web" {
			total++
			if podview.Condition(p, corev1.PodReady).Status == corev1.ConditionTrue {
				ready++
			}
			if p.Labels[appsv1.ControllerRevisionHashLabelKey] == fmt.Sprint(s.revision) {
				updated++
			}
		}
	}
	object := map[string]any{
		"apiVersion": "apps/v1", "kind": s.kind,
		"metadata": map[string]any{"namespace": "shop", "name": "web", "generation": 1, "annotations": map[string]any{
			appsv1.DeprecatedTemplateGeneration: fmt.Sprint(s.revision),
			"deployment.kubernetes.io/revision": fmt.Sprint(s.revision),
		}},
		"spec": map[string]any{
			"replicas": s.replicas, "selector": map[string]any{"matchLabels": map[string]any{"app": "web"}},
			"template": map[string]any{"metadata": map[string]any{"annotations": map[string]any{
				annotations.Mode: "worker", "revision": fmt.Sprint(s.revision),
			}}},
		},
		"status": map[string]any{
			"observedGeneration": 1, "replicas": total, "updatedReplicas": updated, "updateRevision": fmt.Sprint(s.revision),
			"desiredNumberScheduled": s.replicas, "currentNumberScheduled": total, "updatedNumberScheduled": updated,
			"currentRevision": "1", "availableReplicas": ready, "numberAvailable": ready,
		},
	}
	if s.edit != nil {
		s.edit(object)
	}
	return object
}

// with returns an edit that sets a field of the workload.
func with(value any, keys ...string) func(map[string]any) {
	return func(object map[string]any) {
		for _, key := range keys[:len(keys)-1] {
			object = object[key].(map[string]any)
		}
		object[keys[len(keys)-1]] = value
	}
}

func (s *shop) serve(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := func(v any) { _ = json.NewEncoder(w).Encode(v) }
	resource := strings.ToLower(s.kind) + "s"
	switch name := path.Base(r.URL.Path); {
	case s.refuses != nil && s.refuses(r.URL.Path) != 0:
		w.WriteHeader(s.refuses(r.URL.Path))
	case name == "pods":
		selector, _ := labels.Parse(r.URL.Query().Get("labelSelector"))
		selected := slices.DeleteFunc(slices.Clone(s.pods), func(p *corev1.Pod) bool {
			return !selector.Matches(labels.Set(p.Labels))
		})
		s.listed += len(selected)
		reply(map[string]any{"apiVersion": "v1", "kind": "PodList", "items": selected})
	case strings.HasSuffix(r.URL.Path, resource+"/web") && strings.Contains(r.Header.Get("Accept"), "Metadata"):
		reply(map[string]any{"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata"}) // without the generation
	case strings.HasSuffix(r.URL.Path, resource+"/web"):
		reply(s.workload())
	case name == resource:
		reply(map[string]any{"apiVersion": "apps/v1", "kind": s.kind + "List", "items": []any{s.workload()}})
	case name == "replicasets":
		var sets []metav1.PartialObjectMetadata
		for revision := 1; revision <= s.revision; revision++ {
			sets = append(sets, metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{
				Name:            fmt.Sprint("web-", revision),
				Annotations:     map[string]string{"deployment.kubernetes.io/revision": fmt.Sprint(revision)},
				OwnerReferences: []metav1.OwnerReference{{Kind: "Deployment", Name: "web", Controller: new(true)}},
			}})
		}
		reply(map[string]any{"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadataList", "items": sets})
	default:
		w.WriteHeader(http.StatusForbidden)
	}
}

// withoutLists refuses to list ReplicaSets and workloads.
func withoutLists(path string) int {
	if strings.HasSuffix(path, "/pods") || strings.HasSuffix(path, "/web") {
		return 0
	}
	return http.StatusForbidden
}

// RoundTrip answers without a network.
func (s *shop) RoundTrip(r *http.Request) (*http.Response, error) {
	reply := httptest.NewRecorder()
	reply.Header().Set("Content-Type", "application/json")
	s.serve(reply, r)
	return reply.Result(), nil
}

func (s *shop) connect(t *testing.T) *cluster.Cluster {
	c := &cluster.Cluster{Selected: s.selected}
	if err := c.Use(&rest.Config{Host: "http://127.0.0.1:1", Transport: s}); err != nil {
		t.Fatal(err)
	}
	return c
}
