package operations_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/testkit/netns"
)

// need is what a workload needs for one of its duties.
type need struct {
	workload string
	duty     duty
}

type duty uint8

const (
	work duty = iota
	serve
)

// view is the state of the cluster, as far as Kubernetes and the test know it. It has nothing that
// podlease says about itself.
type view struct {
	// current is false while the API server is away. The objects are then those of the last view.
	current     bool
	pods        []corev1.Pod
	deployments []appsv1.Deployment
	jobs        []batchv1.Job
	// reachable has the Pods that accept a connection.
	reachable map[string]bool
	// broken has the machines that have a fault.
	broken map[string]fault
}

// look returns the next view.
func (r *run) look(ctx context.Context, v view) view {
	all := metav1.ListOptions{}
	pods, err := r.api.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "status.phase!=Succeeded"})
	if v.current = err == nil; v.current {
		v.pods = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return p.Status.Phase == corev1.PodFailed })
		if list, err := r.api.AppsV1().Deployments("").List(ctx, all); err == nil {
			v.deployments = list.Items
		}
		if list, err := r.api.BatchV1().Jobs(r.namespace).List(ctx, all); err == nil {
			v.jobs = list.Items
		}
	}
	v.broken, v.reachable = r.faults(), map[string]bool{}
	var dials sync.WaitGroup
	var mu sync.Mutex
	for _, pod := range v.pods {
		dials.Go(func() {
			accepts := accepts(ctx, pod)
			mu.Lock()
			defer mu.Unlock()
			v.reachable[pod.Name] = accepts
		})
	}
	dials.Wait()
	return v
}

// accepts reports whether the first port of the Pod accepts a connection. That is the sidecar's, if it has one.
func accepts(ctx context.Context, pod corev1.Pod) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	port := int32(53) // DNS names no port
	for _, c := range slices.Backward(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)) {
		if len(c.Ports) > 0 {
			port = c.Ports[0].ContainerPort
		}
	}
	if pod.Status.PodIP == "" {
		return false
	}
	// No NetworkPolicy stops the Pod's own machine.
	conn, err := netns.Dialer(netns.OfNode(pod.Spec.NodeName), net.JoinHostPort(pod.Status.PodIP, fmt.Sprint(port)))(ctx)
	return err == nil && conn.Close() == nil
}

// named returns the Pods whose names begin with a prefix.
func (v view) named(namespace, prefix string) []corev1.Pod {
	return slices.DeleteFunc(slices.Clone(v.pods), func(p corev1.Pod) bool {
		return p.Namespace != namespace || !strings.HasPrefix(p.Name, prefix)
	})
}

func (v view) redis() []corev1.Pod { return v.named(system, "podlease-redis") }

// healthy counts the Pods that run and can be reached. With kubelet, their machines must have no fault at all.
func (v view) healthy(pods []corev1.Pod, kubelet bool) int {
	return len(slices.DeleteFunc(pods, func(p corev1.Pod) bool {
		f := v.broken[p.Spec.NodeName]
		return !v.reachable[p.Name] || p.DeletionTimestamp != nil || f.cutsOff() || kubelet && f != "" ||
			p.Status.Phase != corev1.PodRunning ||
			slices.ContainsFunc(p.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool {
				return s.State.Running == nil
			})
	}))
}

// allows returns the needs that are met. Work needs a healthy Pod, a majority of the Redis Pods, and
// DNS. A Service can follow the role only through the API server, and may need the controller.
func (v view) allows(namespace string, workloads []workload) (met []need) {
	if v.healthy(v.redis(), false) < 2 || v.healthy(v.named("kube-system", "coredns"), false) == 0 {
		return nil
	}
	for _, w := range workloads {
		if w.Incident != nil || v.healthy(v.named(namespace, w.Name), true) == 0 { // an incident has its own judge
			continue
		}
		met = append(met, need{w.Name, work})
		if w.Selector != "" && v.current && v.healthy(v.named(system, "podlease-controller"), false) > 0 {
			met = append(met, need{w.Name, serve})
		}
	}
	return met
}

func (v view) completeJobs() (names []string) {
	for _, job := range v.jobs {
		if job.Status.CompletionTime != nil {
			names = append(names, job.Name)
		}
	}
	return names
}

// unrecovered says what Kubernetes still waits for. It is empty if the cluster has recovered.
func (v view) unrecovered() string {
	if !v.current {
		return "the API server does not answer"
	}
	for _, d := range v.deployments {
		replicas, s := *d.Spec.Replicas, d.Status
		available := replicas
		if d.Name == gated.Name {
			available = 1
		}
		if s.ObservedGeneration != d.Generation || s.Replicas != replicas || s.UpdatedReplicas != replicas ||
			s.AvailableReplicas != available {
			return fmt.Sprintf("the rollout of %s has not finished: %d Pods of %d, %d updated, %d available",
				d.Name, s.Replicas, replicas, s.UpdatedReplicas, s.AvailableReplicas)
		}
	}
	for _, p := range v.pods {
		if p.DeletionTimestamp != nil {
			return "the Pod " + p.Name + " has not ended"
		}
	}
	for _, job := range v.jobs {
		failed := func(c batchv1.JobCondition) bool { return c.Type == batchv1.JobFailed }
		if age := time.Since(job.CreationTimestamp.Time); job.Status.CompletionTime == nil && age > time.Minute &&
			!slices.ContainsFunc(job.Status.Conditions, failed) {
			return "the Job " + job.Name + " has not ended"
		}
	}
	return v.fragile()
}

// fragile says why the quorum would not survive the death of a machine.
func (v view) fragile() string {
	const quarantine = 31 * time.Second
	on, revisions := map[string]bool{}, map[string]bool{}
	for _, p := range v.redis() {
		if v.healthy([]corev1.Pod{p}, true) == 1 &&
			time.Since(p.Status.ContainerStatuses[0].State.Running.StartedAt.Time) > quarantine {
			on[p.Spec.NodeName], revisions[p.Labels[appsv1.ControllerRevisionHashLabelKey]] = true, true
		}
	}
	if len(on) < len(machines) || len(revisions) > 1 {
		return fmt.Sprintf("Redis Pods of %d revisions are past their quarantine, on %d machines", len(revisions), len(on))
	}
	return ""
}
