package admission_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	admissionv1 "k8s.io/api/admission/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/controller/webhook"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// This file stands in for the API server, and calls the real webhooks.

const (
	namespace = "shop"
	ownTeam   = "sales" // a label of that namespace
	roleLabel = "podlease.io/role"
)

// world is a namespace. Without a kind, it has no workload.
type world struct {
	kind, governing string
	labels          map[string]string
	replicas        int32
	strategy        appsv1.DeploymentStrategy
	management      appsv1.PodManagementPolicyType
	template        corev1.PodTemplateSpec
	services        []*corev1.Service
	policies        []*networkingv1.NetworkPolicy
	// neighbour is another workload, whose Pods the Service with the name shared selects too.
	neighbour *appsv1.Deployment
	shared    string
	// stopSignal is that of the app's image.
	stopSignal string
	// revisions has the templates that Kubernetes keeps, by their numbers. The webhook may fail to read them.
	revisions      map[int64]corev1.PodTemplateSpec
	revisionsError error

	// podlease cannot see these. parts are the containers that the owner has checked.
	network string
	ports   []port
	clients []user
	parts   []string
}

func (w world) service(name string) *corev1.Service {
	if n := slices.IndexFunc(w.services, func(s *corev1.Service) bool { return s.Name == name }); n >= 0 {
		return w.services[n]
	}
	return nil
}

func (w world) clone() world {
	w.template = *w.template.DeepCopy()
	w.policies = slices.Clone(w.policies)
	w.services = slices.Clone(w.services)
	for n, s := range w.services {
		w.services[n] = s.DeepCopy()
	}
	return w
}

func (w world) hasStandby() bool { return w.replicas > 1 || w.kind == "DaemonSet" }

func (w world) workload() client.Object {
	meta := metav1.ObjectMeta{Namespace: namespace, Name: "app", Labels: w.labels}
	selector := selecting("app", "app")
	switch w.kind {
	case "StatefulSet":
		return &appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{
			Selector: selector, Template: w.template, Replicas: &w.replicas,
			ServiceName: w.governing, PodManagementPolicy: w.management,
		}}
	case "DaemonSet":
		return &appsv1.DaemonSet{ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{Selector: selector, Template: w.template}}
	}
	return &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{
		Selector: selector, Template: w.template, Replicas: &w.replicas, Strategy: w.strategy,
	}}
}

func (w world) newPod() *corev1.Pod {
	template := w.template.DeepCopy()
	p := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	p.Namespace = namespace
	p.GenerateName = "app-"
	owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: w.kind, Name: "app", Controller: new(true)}
	if w.kind == "Deployment" {
		owner.Kind = "ReplicaSet"
		owner.Name = "app-5d4f8"
		p.Labels["pod-template-hash"] = "5d4f8"
	}
	p.OwnerReferences = []metav1.OwnerReference{owner}
	return p
}

func settings() injection.Settings {
	var nodes []string
	for n := range 3 {
		nodes = append(nodes, fmt.Sprintf("rediss://redis-%d.redis.%s.svc:%d", n, redis.namespace, redisPort))
	}
	return injection.Settings{
		Image: "sidecar", KubernetesMinor: 34, Installation: podsettings.Installation{RoleLabel: roleLabel},
		Quorums: map[string]injection.QuorumSettings{"default": {Nodes: nodes}},
	}
}

// inject returns what the webhook makes of a new Pod.
func (w world) inject() injection.Result {
	return injection.Inject(w.newPod(), podplan.Request{Namespace: namespace}, settings())
}

// verdict is the webhook's answer. The refusal is empty if it has accepted the write.
type verdict struct{ refusal, warnings string }

// review sends the workload of next to the real webhook, which reads its surroundings from w.
func (w world) review(next world, dryRun bool) verdict {
	req := admission.Request{AdmissionRequest: admissionv1.AdmissionRequest{
		Namespace: namespace, Name: "app", Kind: metav1.GroupVersionKind{Kind: next.kind},
		Operation: admissionv1.Create, DryRun: &dryRun,
	}}
	req.Object.Raw = must(json.Marshal(next.workload()))
	if w.kind != "" {
		req.Operation = admissionv1.Update
		req.OldObject.Raw = must(json.Marshal(w.workload()))
	}

	hook := webhook.Workloads{
		Settings: settings(), Quorums: w, Live: w, Log: logr.Discard(),
		Conflicts: func(context.Context, *corev1.Pod) (string, error) { return "", nil },
	}
	response := hook.Handle(context.Background(), req)
	v := verdict{warnings: strings.Join(response.Warnings, "\n")}
	if !response.Allowed {
		v.refusal = response.Result.Message
	}
	return v
}

// create sends w's workload to a namespace that has its Services and policies.
func (w world) create() verdict {
	return world{services: w.services, policies: w.policies}.review(w, false)
}

func (world) MayUse(context.Context, string, string) (bool, error)         { return true, nil }
func (world) SecretKeys(context.Context, string, string) ([]string, error) { return nil, nil }

func (world) Get(_ context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	if key == (client.ObjectKey{Name: namespace}) {
		into.SetLabels(map[string]string{corev1.LabelMetadataName: namespace, "team": ownTeam})
		return nil
	}
	return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
}

func (w world) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	switch l := list.(type) {
	case *corev1.ServiceList:
		for _, s := range w.services {
			l.Items = append(l.Items, *s)
		}
	case *networkingv1.NetworkPolicyList:
		for _, p := range w.policies {
			l.Items = append(l.Items, *p)
		}
	case *appsv1.ReplicaSetList:
		for number, template := range w.revisions {
			meta := w.ownedMeta()
			meta.Annotations = map[string]string{"deployment.kubernetes.io/revision": fmt.Sprint(number)}
			l.Items = append(l.Items, appsv1.ReplicaSet{ObjectMeta: meta, Spec: appsv1.ReplicaSetSpec{Template: template}})
		}
		return w.revisionsError
	case *appsv1.ControllerRevisionList:
		for number, template := range w.revisions {
			revision := appsv1.ControllerRevision{ObjectMeta: w.ownedMeta(), Revision: number}
			revision.Data.Raw = must(json.Marshal(map[string]any{"spec": map[string]any{"template": template}}))
			l.Items = append(l.Items, revision)
		}
		return w.revisionsError
	}
	return nil
}

func (w world) ownedMeta() metav1.ObjectMeta {
	owner := metav1.NewControllerRef(w.workload(), appsv1.SchemeGroupVersion.WithKind(w.kind))
	return metav1.ObjectMeta{Namespace: namespace, OwnerReferences: []metav1.OwnerReference{*owner}}
}
