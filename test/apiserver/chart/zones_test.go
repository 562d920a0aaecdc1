package chart_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/gomega"
)

const noPriorityClass = "--set=priorityClass.enabled=false"

// The real scheduler and the real controllers place Pods on Nodes without kubelets.
func TestWhereKubernetesPlacesThePods(t *testing.T) {
	t.Parallel()
	cluster := newInstallation(t, "helm")
	cluster.start("kube-scheduler")
	cluster.start("kube-controller-manager", "--controllers=deployment,replicaset,statefulset")

	for name, story := range map[string]func(installation){
		"the replicas of each recipe, each example and the controller are in different zones": spreadsReplicas,
		"Redis Pods with the guide's values never share a zone":                               spreadsRedis,
		"a rollout on two machines leaves one Pod on each":                                    spreadsInRollout,
	} {
		t.Run(name, func(t *testing.T) { story(cluster.in(t)) })
	}
}

func spreadsReplicas(i installation) {
	all := workloadsIn(i.t, documented(i.t, "recipes.md", "", "yaml")...)
	examples, _ := filepath.Glob("../../../examples/*/manifest.yaml")
	for _, path := range examples {
		text, err := os.ReadFile(path)
		i.Expect(err).NotTo(HaveOccurred())
		all = append(all, workloadsIn(i.t, string(text))...)
	}
	all = slices.DeleteFunc(all, func(w workload) bool { return w.Spec.Template.Annotations[annotations.Mode] == "" })
	all = append(all, workloadOfChart(i.t, "Deployment"))
	i.Expect(len(all)).To(BeNumerically(">=", 9))

	for _, w := range all {
		p := i.newPool(map[string][]int{"a": {30, 30}, "b": {45}, "c": {45}}) // the emptiest machines share a zone
		p.deploy(w)
		zones := p.zonesOf(p.settle(int(*w.Spec.Replicas)))
		i.Expect(slices.Compact(slices.Clone(zones))).To(Equal(zones), w.Name)
	}
}

func spreadsRedis(i installation) {
	values := []string{production}
	for _, changes := range documented(i.t, "install.md", "Before production", "yaml") {
		path := filepath.Join(i.t.TempDir(), "production.yaml")
		put(i.t, path, changes)
		values = append(values, "--values="+path)
	}
	redis := workloadOfChart(i.t, "StatefulSet", values...)

	for name, c := range map[string]struct {
		machines map[string][]int
		want     []string
	}{
		"one zone has no whole CPU left": {map[string][]int{"a": {30, 30}, "b": {30}, "c": {80}}, []string{"a", "b", "c"}},
		"one zone is full":               {map[string][]int{"a": {30, 30}, "b": {30}, "c": {99}}, []string{"a", "b"}},
		"one zone has no machine":        {map[string][]int{"a": {30, 30}, "b": {30}}, []string{"a", "b"}},
	} {
		p := i.newPool(c.machines)
		p.deploy(redis)
		i.Expect(p.zonesOf(p.settle(3))).To(Equal(c.want), name)
	}
}

// Without matchLabelKeys, the old holder would push both new Pods to the emptier machine. So this
// story fails on Kubernetes 1.30, which drops that field.
func spreadsInRollout(i installation) {
	deletedLast := fmt.Sprintf(`{"metadata":{"annotations":{%q:"1"}}}`, corev1.PodDeletionCost)
	for _, recipe := range []string{"A queue consumer", "A readiness-gated singleton"} {
		w := workloadsIn(i.t, documented(i.t, "recipes.md", recipe, "yaml")...)[0]
		w.Spec.MinReadySeconds = 0
		w.Spec.Template.Spec.TerminationGracePeriodSeconds = new(int64)
		p := i.newPool(map[string][]int{"a": {10, 90}})
		p.deploy(w)

		old := p.settle(2)
		holder := slices.IndexFunc(old, func(pod corev1.Pod) bool { return pod.Spec.NodeName == p.name+"-a1" })
		i.Expect(holder).NotTo(Equal(-1), "no Pod is on the fuller machine")
		i.Expect(kubetest.PatchPod(i.t.Context(), i.admin, &old[holder], deletedLast)).To(Succeed())

		i.kubectl("set", "image", "--namespace", p.name, "deployment/"+w.Name, "app=next")
		i.Eventually(p.settle).WithArguments(2).Should(HaveEach(HaveField("Spec.Containers",
			ConsistOf(HaveField("Image", "next")))))
		pods := p.settle(2)
		i.Expect(pods[0].Spec.NodeName).NotTo(Equal(pods[1].Spec.NodeName), recipe)
	}
}

// start runs a program of the control plane until the end of the test.
func (i installation) start(name string, flags ...string) {
	flags = append(flags, "--kubeconfig", i.kubeconfig, "--leader-elect=false", "--secure-port=0")
	process, err := child.Start(exec.Command(controlplane.Tool(i.t, name), flags...))
	i.Expect(err).NotTo(HaveOccurred())
	i.t.Cleanup(func() {
		if process.Ended() != nil {
			i.t.Errorf("%s has ended: %s", name, process.Output())
		}
		_ = process.Kill()
	})
}

// workload is a Deployment, or the same fields of a StatefulSet.
type workload = appsv1.Deployment

func workloadsIn(t *testing.T, streams ...string) (found []workload) {
	t.Helper()
	for _, stream := range streams {
		for _, o := range objects(t, []byte(stream)) {
			if o.GetKind() == "Deployment" || o.GetKind() == "StatefulSet" {
				var w workload
				NewWithT(t).Expect(yaml.Unmarshal([]byte(show(o)), &w)).To(Succeed())
				found = append(found, w)
			}
		}
	}
	return found
}

func workloadOfChart(t *testing.T, kind string, flags ...string) workload {
	t.Helper()
	all := workloadsIn(t, manifests(t, chart, append(flags, noPriorityClass)...))
	return all[slices.IndexFunc(all, func(w workload) bool { return w.Kind == kind })]
}

// pool is a namespace with machines of its own.
type pool struct {
	installation
	name   string
	zoneOf map[string]string // by machine
}

// newPool creates machines. For each zone, it takes the percentages to which they are filled.
func (i installation) newPool(machines map[string][]int) pool {
	ctx, core := i.t.Context(), i.admin.CoreV1()
	ns, err := core.Namespaces().
		Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "pool-"}}, metav1.CreateOptions{})
	i.Expect(err).NotTo(HaveOccurred())

	p := pool{installation: i, name: ns.Name, zoneOf: map[string]string{}}
	for zone, fills := range machines {
		for n, percent := range fills {
			p.addMachine(p.name+"-"+zone+strconv.Itoa(n), zone, percent)
		}
	}

	// Only a scheduled Pod shows that the scheduler knows a machine.
	i.Eventually(func() (*corev1.PodList, error) {
		return core.Pods("default").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName="})
	}).Should(HaveField("Items", BeEmpty()))
	return p
}

// addMachine creates a Node, and a Pod that fills it.
func (p pool) addMachine(name, zone string, percent int) {
	ctx, core := p.t.Context(), p.admin.CoreV1()
	p.zoneOf[name] = zone
	labels := map[string]string{
		"pool": p.name, corev1.LabelHostname: name, corev1.LabelTopologyZone: zone, corev1.LabelOSStable: "linux",
	}

	room := shareOfMachine(100)
	room[corev1.ResourcePods] = resource.MustParse("110")
	node, err := core.Nodes().Create(ctx, &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}, Status: corev1.NodeStatus{Capacity: room},
	}, metav1.CreateOptions{})
	p.Expect(err).NotTo(HaveOccurred())
	node.Spec.Taints = nil // the API server marks each new Node as not ready
	p.Expect(core.Nodes().Update(ctx, node, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())

	filler := podWith("", "")
	filler.Spec.NodeSelector = labels
	filler.Spec.Containers[0].Resources.Requests = shareOfMachine(percent)
	p.Expect(core.Pods("default").Create(ctx, filler, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
}

// shareOfMachine returns a percentage of 4 CPUs and 16 GB.
func shareOfMachine(percent int) corev1.ResourceList {
	return corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse(fmt.Sprintf("%dm", 40*percent)),
		corev1.ResourceMemory: resource.MustParse(fmt.Sprintf("%dM", 160*percent)),
	}
}

func (p pool) deploy(w workload) {
	ctx, apps, meta := p.t.Context(), p.admin.AppsV1(), metav1.ObjectMeta{Name: w.Name}
	w.Spec.Template.Spec.NodeSelector = map[string]string{"pool": p.name}
	var err error
	if w.Kind == "StatefulSet" {
		_, err = apps.StatefulSets(p.name).Create(ctx, &appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{
			Replicas: w.Spec.Replicas, Selector: w.Spec.Selector, Template: w.Spec.Template,
		}}, metav1.CreateOptions{})
	} else {
		_, err = apps.Deployments(p.name).Create(ctx, &workload{ObjectMeta: meta, Spec: w.Spec}, metav1.CreateOptions{})
	}
	p.Expect(err).NotTo(HaveOccurred())
}

// settle makes each scheduled Pod Ready, as a kubelet would. It returns when the scheduler has decided
// on this number of Pods.
func (p pool) settle(count int) (decided []corev1.Pod) {
	const ready = `{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}`
	ctx, pods := p.t.Context(), p.admin.CoreV1().Pods(p.name)
	p.Eventually(func(g Gomega) int {
		list, err := pods.List(ctx, metav1.ListOptions{})
		g.Expect(err).NotTo(HaveOccurred())
		decided = slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool {
			return podview.Condition(&pod, corev1.PodScheduled).Status == ""
		})
		for _, pod := range decided {
			if pod.Spec.NodeName != "" && pod.Status.Phase == corev1.PodPending {
				_, err := pods.Patch(ctx, pod.Name, types.StrategicMergePatchType, []byte(ready), metav1.PatchOptions{}, "status")
				g.Expect(err).NotTo(HaveOccurred())
			}
		}
		return len(decided)
	}).Should(Equal(count))
	return decided
}

// zonesOf returns the sorted zones of the Pods that have a machine.
func (p pool) zonesOf(pods []corev1.Pod) (zones []string) {
	for _, pod := range pods {
		if pod.Spec.NodeName != "" {
			zones = append(zones, p.zoneOf[pod.Spec.NodeName])
		}
	}
	slices.Sort(zones)
	return zones
}
