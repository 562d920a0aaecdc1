package doctor

import (
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// shop is a Deployment with the Ready Pods a (active) and b, and a Service for the active Pod.
type shop struct {
	examination
	a, b    *cluster.Member
	service *corev1.Service
}

func newShop() *shop {
	s := &shop{service: &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"},
		Spec:       corev1.ServiceSpec{Selector: map[string]string{"app": "web", annotations.Role: "active"}},
	}}
	s.workloads = make([]advice.Workload, 1)
	for i, name := range []string{"a", "b"} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop", Name: name, UID: types.UID(name), Annotations: map[string]string{},
			Labels: map[string]string{"app": "web", annotations.Role: []string{"active", "standby"}[i]},
		}}
		pod.Status.PodIP, pod.Status.Conditions = "10.0.0.1", []corev1.PodCondition{{Type: "Ready", Status: "True"}}
		pod.Spec.InitContainers = []corev1.Container{{Name: "podlease"}}
		s.members = append(s.members, cluster.Member{
			Candidate: cluster.Candidate{Pod: pod, Lock: "shop/web", Workload: "shop/web", Sidecar: &pod.Spec.InitContainers[0]},
		})
		s.members[i].Answer.AsOf.Time = time.Now() // the role is ages old
	}
	s.a, s.b, s.members[0].Answer.Active = &s.members[0], &s.members[1], true
	w := &s.workloads[0]
	w.Object = &metav1.ObjectMeta{}
	w.Kind, w.Namespace, w.Name, w.Replicas = "Deployment", "shop", "web", 2
	w.Template.Labels = map[string]string{"app": "web", annotations.Inject: "true"}
	return s
}

func (s *shop) noneActive(reason string) {
	s.a.Labels[annotations.Role], s.members[0].Answer.Active = "standby", false
	s.members[0].Answer.Reason, s.members[1].Answer.Reason = reason, reason
}

func (s *shop) unready(container corev1.ContainerStatus) {
	for _, c := range s.members {
		c.Status.Conditions, c.Status.ContainerStatuses = nil, []corev1.ContainerStatus{container}
	}
}

func (s *shop) selectAll() { delete(s.service.Spec.Selector, annotations.Role) }

// causes has a part of each message, and how to provoke it.
var causes = map[string]func(s *shop){
	"no Pod with a sidecar has the labels app=wbe": func(s *shop) {
		s.selectAll()
		s.service.Spec.Selector["app"] = "wbe"
	},

	"Deployment shop/web has 0 replicas": func(s *shop) { s.members, s.workloads[0].Replicas = nil, 0 },
	"cannot create Pods: exceeded quota": func(s *shop) { s.members, s.workloads[0].Failure = nil, "exceeded quota" },
	"shop/web has no Pod with a sidecar": func(s *shop) { s.members = nil },
	"the label podlease.io/role=leader":  func(s *shop) { s.service.Spec.Selector[annotations.Role] = "leader" },
	"select example.com/role: active": func(s *shop) {
		delete(s.a.Labels, annotations.Role)
		s.a.Sidecar.Args = []string{"--role-label=example.com/role"}
	},
	"it selects standbys, and no Pod is one": func(s *shop) {
		s.members, s.service.Spec.Selector[annotations.Role] = s.members[:1], "standby"
	},
	"no Pod is active: shop/a (paused), shop/b (paused)": func(s *shop) { s.noneActive("paused") },
	"not all sidecars reply: shop/a (from the annotation)": func(s *shop) {
		s.noneActive("")
		s.members[0].Answer.Err, s.a.Annotations[annotations.Reason] = errors.New("forbidden"), "from the annotation"
	},
	"no Pod is active: shop/a (it is not scheduled: Insufficient cpu)": func(s *shop) {
		s.noneActive("")
		s.a.Status.Conditions = []corev1.PodCondition{{Type: "PodScheduled", Status: "False", Message: "Insufficient cpu"}}
	},
	"no Pod is active: shop/a (nodes in quarantine)": func(s *shop) {
		s.selectAll()
		s.noneActive("nodes in quarantine")
		s.unready(corev1.ContainerStatus{Name: "podlease"})
		s.a.Annotations[annotations.Readiness] = "active"
	},
	"shop/a (its sidecar is not ready: no quorum)": func(s *shop) {
		s.selectAll()
		s.noneActive("no quorum")
		s.unready(corev1.ContainerStatus{Name: "podlease"})
	},
	"shop/a is active, but its sidecar has not set": func(s *shop) { s.a.Labels[annotations.Role] = "standby" },
	"the active Pod shop/a lacks the labels":        func(s *shop) { s.a.Labels["app"] = "old" },
	"fit: a Pod of another workload is active":      func(s *shop) { s.a.Labels["app"], s.a.Workload = "v1", "shop/v1" },
	"fit: the holder is in another cluster or namespace: east/shop/a": func(s *shop) {
		s.noneActive("held by east/shop/a")
		s.a.Sidecar.Args, s.members[0].Answer.Holder = []string{"--cluster-name=west"}, "east/shop/a"
	},
	"shop/a (container app does not pass its": func(s *shop) { s.unready(corev1.ContainerStatus{Name: "app"}) },
	"shop/a (container app waits with CrashLoopBackOff)": func(s *shop) {
		waiting := &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		s.unready(corev1.ContainerStatus{Name: "app", State: corev1.ContainerState{Waiting: waiting}})
	},
	"its readiness gate podlease.io/command-works is not open": func(s *shop) {
		s.unready(corev1.ContainerStatus{Ready: true})
		s.a.Spec.ReadinessGates = []corev1.PodReadinessGate{{ConditionType: annotations.CommandWorks}}
	},
	"its machine does not report it as Ready": func(s *shop) { s.unready(corev1.ContainerStatus{Ready: true}) },
	"shop/a (it is being deleted)":            func(s *shop) { s.a.DeletionTimestamp = &metav1.Time{} },
	`shop/a has no TCP port with the name "htp"`: func(s *shop) {
		s.service.Spec.Ports = []corev1.ServicePort{{Protocol: "TCP", TargetPort: intstr.FromString("htp")}}
	},
	"Kubernetes has not updated the EndpointSlices": func(*shop) {},
}

func TestAServiceWithoutAnEndpointHasACause(t *testing.T) {
	for want, provoke := range causes {
		s := newShop()
		provoke(s)
		s.findRoleLabels()
		b, ours := s.backendsOf(s.service, s.members, s.workloads)
		c := b.cause()
		got := cluster.Joined(string(c.verdict), c.text, c.advice)
		if !ours || !strings.Contains(got, want) || strings.HasPrefix(got, "fit") != strings.HasPrefix(want, "fit") {
			t.Errorf("got %q (examined: %v), want %q", got, ours, want)
		}
	}
}

func TestServicesOfOtherWorkloadsAreIgnored(t *testing.T) {
	for name, change := range map[string]func(s *shop){
		"other labels":      func(s *shop) { s.service.Name, s.service.Spec.Selector["app"] = "db", "db" },
		"another namespace": func(s *shop) { s.service.Namespace = "other" },
		"no selector":       func(s *shop) { s.service.Spec.Selector = nil },
		"a workload without podlease": func(s *shop) {
			s.members = nil
			delete(s.workloads[0].Template.Labels, annotations.Inject)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop()
			s.selectAll()
			s.services = []*corev1.Service{s.service}
			change(s)
			if success, err := s.endpoints(t.Context()); success != "" || err != nil {
				t.Errorf("doctor examines the Service: %q, %v", success, err)
			}
		})
	}
}

func TestAStrayHolderIsNoOtherWorkload(t *testing.T) {
	s := newShop()
	s.a.Labels["app"], s.a.Labels["pod-template-hash"], s.a.Workload = "examine", "4c", "shop/a"
	s.a.Annotations[annotations.Status] = `{"lock":"shop/web"}`
	s.b.OwnerReferences = []metav1.OwnerReference{{Kind: "DaemonSet", Name: "web", Controller: new(true)}}
	s.findRoleLabels()
	if _, err := s.strays(t.Context()); err != nil {
		t.Fatal(err)
	}
	b, _ := s.backendsOf(s.service, s.members, s.workloads)
	if c := b.cause(); c.verdict != "" || !strings.Contains(c.advice, "podlease step-down shop/web") {
		t.Errorf("got %+v, want a warning that advises a step-down", c)
	}
}
