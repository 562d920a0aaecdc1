package speed_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/uuid"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/gomega"
)

const (
	// crowded has half of the locks. Each other namespace has five.
	crowded = "crowded"
	// plain is a Deployment without podlease in that namespace.
	plain = "plain"
	// silent is how many sidecars do not answer.
	silent   = 10
	revision = "5d8f6c7b9d"
)

// redisNodes are those of the Pods. No server listens there.
var redisNodes = []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}

// workload is a Deployment with its own lock, ServiceAccount and Service.
type workload struct {
	namespace, name, mode string
	replicas              int
	set                   *appsv1.ReplicaSet
}

// newWorkloads makes each fifth one a server, because envtest has 254 addresses for Services. The
// first one has Pods for all silent sidecars.
func newWorkloads(locks int) (all []workload) {
	for n := range locks {
		w := workload{namespace: crowded, name: fmt.Sprintf("app-%04d", n), mode: "worker", replicas: 2}
		if n >= locks/2 {
			w.namespace = fmt.Sprintf("team-%03d", n/5)
		}
		if n%5 == 1 {
			w.mode = "server"
		}
		all = append(all, w)
	}
	all[0].replicas += silent
	return all
}

func (w workload) lock() string         { return w.namespace + "/" + w.name }
func (w workload) podName(n int) string { return fmt.Sprintf("%s-%s-%d", w.name, revision, n) }

// silentPods returns standbys of the first lock, or of locks all over the list.
func (c *cluster) silentPods(ofFirstLock bool) (names []string) {
	for n := range silent {
		if ofFirstLock {
			names = append(names, c.workloads[0].podName(2+n))
		} else {
			names = append(names, c.workloads[n*len(c.workloads)/silent].podName(1))
		}
	}
	return names
}

func (w workload) deployment() *appsv1.Deployment {
	app := map[string]string{"app": w.name}
	d := &appsv1.Deployment{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"}, ObjectMeta: in(w.namespace, w.name),
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(w.replicas)), Selector: &metav1.LabelSelector{MatchLabels: app},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: app},
				Spec: corev1.PodSpec{ServiceAccountName: w.name, Containers: []corev1.Container{{
					// No registry listens there, so adopt's request for the stop signal fails at once.
					Name: "app", Image: "127.0.0.1:1/app", Command: []string{"/app"},
					Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: 8000}},
				}}},
			},
		},
	}
	if w.mode != "" {
		d.Spec.Template.Annotations = map[string]string{annotations.Mode: w.mode}
	}
	return d
}

func (w workload) service() *corev1.Service {
	s := &corev1.Service{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Service"}, ObjectMeta: in(w.namespace, w.name),
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{"app": w.name},
			Ports:    []corev1.ServicePort{{Name: "http", Port: 80, TargetPort: intstr.FromString("http")}},
		},
	}
	if w.mode != "server" {
		s.Spec.ClusterIP = corev1.ClusterIPNone
	}
	if w.mode == "worker" {
		s.Spec.Selector[annotations.Role] = annotations.RoleActive
	}
	return s
}

// pod returns a Pod as the ReplicaSet sends it to the API server.
func (w workload) pod() *corev1.Pod {
	template := w.set.Spec.Template.DeepCopy()
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	pod.Namespace, pod.GenerateName, pod.OwnerReferences = w.namespace, w.set.Name+"-", ownedBy(w.set, "ReplicaSet")
	return pod
}

func ownedBy(owner metav1.Object, kind string) []metav1.OwnerReference {
	return []metav1.OwnerReference{*metav1.NewControllerRef(owner, appsv1.SchemeGroupVersion.WithKind(kind))}
}

// createWorkloads creates all but the Pods, and writes the manifest.
func (c *cluster) createWorkloads(b *testing.B) {
	var creating errgroup.Group
	creating.SetLimit(8)
	var documents []string
	write := func(w workload) {
		for _, object := range []any{w.deployment(), w.service()} {
			text, err := yaml.Marshal(object)
			must(b, err)
			documents = append(documents, string(text))
		}
	}
	for n, w := range c.workloads {
		if n == 0 || w.namespace != c.workloads[n-1].namespace {
			must(b, c.objects.Create(b.Context(), &corev1.Namespace{ObjectMeta: in("", w.namespace)}))
		}
		creating.Go(func() error { return c.create(b, &c.workloads[n]) })
		write(w)
	}
	other := workload{namespace: crowded, name: plain, replicas: 1}
	must(b, c.create(b, &other))
	write(other)
	must(b, creating.Wait())
	c.manifest = sidecartest.File(b, strings.Join(documents, "---\n"))
}

// create also does the part of kube-controller-manager.
func (c *cluster) create(b *testing.B, w *workload) error {
	d := w.deployment()
	if err := c.objects.Create(b.Context(), d); err != nil {
		return err
	}
	d.Status = appsv1.DeploymentStatus{
		ObservedGeneration: d.Generation, Replicas: *d.Spec.Replicas, UpdatedReplicas: *d.Spec.Replicas,
	}
	if err := c.objects.Status().Update(b.Context(), d); err != nil {
		return err
	}
	w.set = &appsv1.ReplicaSet{
		ObjectMeta: in(w.namespace, w.name+"-"+revision),
		Spec:       appsv1.ReplicaSetSpec{Replicas: d.Spec.Replicas, Selector: d.Spec.Selector, Template: d.Spec.Template},
	}
	w.set.OwnerReferences = ownedBy(d, "Deployment")
	w.set.Annotations = map[string]string{"deployment.kubernetes.io/revision": "1"}
	w.set.Spec.Template.Labels[appsv1.DefaultDeploymentUniqueLabelKey] = revision
	w.set.Labels = w.set.Spec.Template.Labels
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta: in(w.namespace, w.name), AddressType: discoveryv1.AddressTypeIPv4,
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.1"}}},
		Ports:     []discoveryv1.EndpointPort{{Name: new("http"), Port: new(int32(8000))}},
	}
	slice.Labels = map[string]string{discoveryv1.LabelServiceName: w.name}
	account := &corev1.ServiceAccount{ObjectMeta: in(w.namespace, w.name)}
	for _, object := range []client.Object{w.set, w.service(), slice, account} {
		if err := c.objects.Create(b.Context(), object); err != nil {
			return err
		}
	}
	return nil
}

// makePods returns all Pods. They are copies of one Pod for each mode, which has passed the webhook.
func (c *cluster) makePods(b *testing.B) (pods []*corev1.Pod) {
	injected := map[string]string{}
	for _, w := range c.workloads {
		model := c.workloads[slices.IndexFunc(c.workloads, func(o workload) bool { return o.mode == w.mode })]
		if injected[w.mode] == "" {
			injected[w.mode] = c.runningPod(b, model)
		}
		text := strings.NewReplacer(model.namespace, w.namespace, model.name, w.name).Replace(injected[w.mode])
		for n := range w.replicas {
			pod := &corev1.Pod{}
			must(b, json.Unmarshal([]byte(text), pod))
			pod.Name, pod.UID, pod.OwnerReferences = w.podName(n), uuid.NewUUID(), ownedBy(w.set, "ReplicaSet")
			pod.CreationTimestamp.Time = started
			pod.Labels[annotations.LockHash] = nodelist.Labels(w.lock(), nodelist.List{})[annotations.LockHash]
			if n == 0 {
				pod.Labels[annotations.Role] = annotations.RoleActive
			}
			pod.Spec.NodeName = fmt.Sprintf("machine-%d", len(pods)%100)
			pod.Status.PodIP = fmt.Sprintf("10.1.%d.%d", 1+len(pods)/250, 1+len(pods)%250)
			pod.Status.PodIPs = []corev1.PodIP{{IP: pod.Status.PodIP}}
			pods = append(pods, pod)
		}
	}
	return pods
}

// runningPod creates a Pod, reports it as a kubelet does, deletes it, and returns its JSON.
func (c *cluster) runningPod(b *testing.B, w workload) string {
	pod := w.pod()
	// The API server notices the webhook and its certificate after a moment.
	NewWithT(b).Eventually(func() ([]corev1.Container, error) {
		trial := w.pod()
		err := c.objects.Create(b.Context(), trial, client.DryRunAll)
		return trial.Spec.InitContainers, err
	}, timeout, 100*time.Millisecond).ShouldNot(BeEmpty())
	must(b, c.objects.Create(b.Context(), pod))

	since := metav1.NewTime(started)
	running := func(containers []corev1.Container) (statuses []corev1.ContainerStatus) {
		for _, container := range containers {
			statuses = append(statuses, corev1.ContainerStatus{
				Name: container.Name, Image: container.Image, Ready: true, Started: new(true),
				State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: since}},
			})
		}
		return statuses
	}
	before := pod.DeepCopy()
	pod.Status.Phase, pod.Status.StartTime = corev1.PodRunning, &since
	pod.Status.InitContainerStatuses = running(pod.Spec.InitContainers)
	pod.Status.ContainerStatuses = running(pod.Spec.Containers)
	conditions := []corev1.PodConditionType{
		corev1.PodScheduled, corev1.PodInitialized, corev1.ContainersReady, corev1.PodReady,
	}
	for _, gate := range pod.Spec.ReadinessGates {
		conditions = append(conditions, gate.ConditionType)
	}
	for _, kind := range conditions {
		condition := corev1.PodCondition{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: since}
		if kind == annotations.CommandWorks {
			condition.Reason = annotations.TrialPassed
		}
		pod.Status.Conditions = append(pod.Status.Conditions, condition)
	}
	must(b, c.objects.Status().Patch(b.Context(), pod, client.MergeFrom(before)))
	text, err := json.Marshal(pod)
	must(b, err)
	must(b, c.objects.Delete(b.Context(), pod))
	return string(text)
}
