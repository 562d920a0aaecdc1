package admission_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// singleton is the workload orders in a namespace of its own. The spec plays its controller.
type singleton struct {
	ctx             context.Context
	kind, namespace string
	warnings        *warnings
	client          client.Client
}

func newSingleton(ctx context.Context, kind string) singleton {
	GinkgoHelper()
	s := singleton{ctx: ctx, kind: kind, namespace: namespace(ctx), warnings: &warnings{}}
	config := server.AdminConfig()
	config.WarningHandler = s.warnings
	var err error
	s.client, err = client.New(config, client.Options{})
	Expect(err).NotTo(HaveOccurred())
	return s
}

// object returns the workload. keys has pairs of a key of podlease and its value.
func (s singleton) object(replicas int, keys string) *unstructured.Unstructured {
	GinkgoHelper()
	var set []string
	for pair := range slices.Chunk(strings.Fields(keys), 2) {
		set = append(set, fmt.Sprintf("podlease.io/%s: %q", pair[0], pair[1]))
	}
	text, err := yaml.YAMLToJSON(fmt.Appendf(nil, `{apiVersion: apps/v1, kind: %s,
  metadata: {namespace: %s, name: orders},
  spec: {replicas: %d, selector: {matchLabels: {app: orders}}, template: {
    metadata: {labels: {app: orders}, annotations: {%s}},
    spec: {containers: [{name: app, image: app, command: [/app]}]}}}}`,
		s.kind, s.namespace, replicas, strings.Join(set, ", ")))
	Expect(err).NotTo(HaveOccurred())
	o := &unstructured.Unstructured{}
	Expect(o.UnmarshalJSON(text)).To(Succeed())
	return o
}

// apply applies an object on the server's side, and returns the stored count.
func (s singleton) apply(o *unstructured.Unstructured, options ...client.ApplyOption) (int64, error) {
	s.warnings.Reset()
	err := s.client.Apply(s.ctx, client.ApplyConfigurationFromUnstructured(o),
		append(options, client.FieldOwner("user"), client.ForceOwnership)...)
	if err != nil {
		return 0, err
	}
	count, _, err := unstructured.NestedInt64(o.Object, "spec", "replicas")
	return count, err
}

func (s singleton) write(replicas int, keys string) (int64, error) {
	return s.apply(s.object(replicas, keys))
}

func (s singleton) stored() (o *unstructured.Unstructured, replicas int64) {
	GinkgoHelper()
	o = s.object(0, "")
	Expect(objects.Get(s.ctx, client.ObjectKeyFromObject(o), o)).To(Succeed())
	replicas, _, _ = unstructured.NestedInt64(o.Object, "spec", "replicas")
	return o, replicas
}

func (s singleton) replicas() int64 {
	_, replicas := s.stored()
	return replicas
}

func (s singleton) finishRollout() {
	GinkgoHelper()
	o, replicas := s.stored()
	Expect(objects.Status().Patch(s.ctx, o, client.RawPatch(types.MergePatchType, fmt.Appendf(nil,
		`{"status": {"observedGeneration": %d, "replicas": %d, "updatedReplicas": %[2]d, "readyReplicas": %[2]d}}`,
		o.GetGeneration(), replicas)))).To(Succeed())
}

// run runs kubectl, helm or helm4 in the workload's namespace, and returns all that it printed.
func (s singleton) run(program string, args ...string) string {
	GinkgoHelper()
	out, err := s.try(program, args...)
	Expect(err).NotTo(HaveOccurred())
	return out
}

// try is run for a program that may fail.
func (s singleton) try(program string, args ...string) (string, error) {
	GinkgoHelper()
	kubeconfig := sidecartest.File(GinkgoTB(), server.AdminKubeconfig())
	program = controlplane.Tool(GinkgoTB(), program)
	cmd := exec.CommandContext(s.ctx, program, append(args, "--namespace", s.namespace)...)
	cmd.Env = []string{"KUBECONFIG=" + kubeconfig, "HOME=" + filepath.Dir(kubeconfig)}
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return string(out), nil
}

func (s singleton) scale(replicas int) {
	GinkgoHelper()
	s.run("kubectl", "scale", s.kind+"/orders", fmt.Sprint("--replicas=", replicas))
}

// chart returns the folder of a chart for the workload. replicas is its line for that field.
func (s singleton) chart(replicas string) string {
	GinkgoHelper()
	dir := GinkgoT().TempDir()
	Expect(os.Mkdir(filepath.Join(dir, "templates"), 0o700)).To(Succeed())
	for name, text := range map[string]string{
		"Chart.yaml": "{apiVersion: v2, name: orders, version: 1.0.0}",
		"templates/orders.yaml": `apiVersion: apps/v1
kind: ` + s.kind + `
metadata: {name: orders}
spec:
  ` + replicas + `
  selector: {matchLabels: {app: orders}}
  template:
    metadata:
      labels: {app: orders}
      annotations: {{ toJson .Values.podAnnotations }}
    spec: {containers: [{name: app, image: "app:{{ .Values.version }}", command: [/app]}]}`,
	} {
		Expect(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)).To(Succeed())
	}
	return dir
}

// addDeadWebhook adds the chart's webhook for standbys once more, without a server. So each write in
// the namespace that calls the webhook fails, as while the controller is down.
func (s singleton) addDeadWebhook(values ...string) {
	GinkgoHelper()
	rendered := s.run("helm", slices.Concat([]string{"template", "../../../charts/podlease", "--kube-version=1.37.0",
		"--show-only=templates/webhooks.yaml",
		`--set=webhook.namespaceSelector.matchLabels.kubernetes\.io/metadata\.name=` + s.namespace}, values)...)
	c := &admissionregistrationv1.MutatingWebhookConfiguration{}
	Expect(yaml.Unmarshal([]byte(strings.Split(rendered, "---\n")[1]), c)).To(Succeed())
	c.Name, c.Webhooks = "dead-"+s.namespace, c.Webhooks[1:] // its name sorts before podlease, so it runs first
	c.Webhooks[0].ClientConfig = admissionregistrationv1.WebhookClientConfig{URL: new("https://127.0.0.1:1")}
	Expect(objects.Create(s.ctx, c)).To(Succeed())
	DeferCleanup(func(ctx context.Context) error { return objects.Delete(ctx, c) })
}

const (
	withMode    = "mode worker"
	withStandby = "mode worker standbys 1"
)

func needsTheWebhook() OmegaMatcher {
	return MatchError(ContainSubstring(`failed calling webhook "standbys.podlease.io"`))
}

var _ = DescribeTableSubtree("The annotation standbys", func(kind string) {
	var s singleton
	BeforeEach(func() { s = newSingleton(GinkgoT().Context(), kind) })

	It("adds a Pod only after the rollout of the mode, and its warning has the command for that", func() {
		Expect(s.write(1, "")).To(BeEquivalentTo(1))
		s.finishRollout()
		Expect(s.write(1, withStandby)).To(BeEquivalentTo(1))
		Expect(s.warnings.String()).NotTo(ContainSubstring("autoscaler"))
		advice := regexp.MustCompile(`in a second apply, or .* run kubectl (.*)`).FindStringSubmatch(s.warnings.String())
		Expect(advice).NotTo(BeNil(), s.warnings.String())
		patch := strings.Fields(strings.ReplaceAll(advice[1], "'", ""))
		Expect(s.run("kubectl", patch...)).To(ContainSubstring("the last rollout has not finished"))
		Expect(s.replicas()).To(BeEquivalentTo(1))

		s.finishRollout()
		s.run("kubectl", patch...)
		Expect(s.replicas()).To(BeEquivalentTo(2))
		Expect(s.write(1, withStandby+" ttl 20s")).To(BeEquivalentTo(2))
		Expect(s.warnings.String()).To(BeEmpty())
	})

	It("adds no Pod beside an orphan without podlease, unless that has finished", func() {
		orphan := plainPod()
		orphan.Labels = map[string]string{"app": "orders"}
		orphan, err := create(s.ctx, s.namespace, orphan)
		Expect(err).NotTo(HaveOccurred())
		Expect(s.apply(s.object(1, withStandby), client.DryRunAll)).To(BeEquivalentTo(1))
		Expect(s.warnings.String()).To(ContainSubstring("a Pod runs its app without podlease"))
		orphan.Status.Phase = corev1.PodFailed
		Expect(objects.Status().Update(s.ctx, orphan)).To(Succeed())
		Expect(s.write(1, withStandby)).To(BeEquivalentTo(2))
	})

	It("is refused with a wrong value", func() {
		Expect(s.write(1, withMode+" standbys one")).Error().To(MatchError(ContainSubstring("from 0 to 9")))
	})

	It("needs the webhook only for a write whose count may change", func() {
		Expect(s.write(1, withStandby+" on-loss exec")).To(BeEquivalentTo(2))
		s.addDeadWebhook()
		try := func(replicas int, keys string) error {
			_, err := s.apply(s.object(replicas, keys), client.DryRunAll)
			return err
		}
		Eventually(try).WithArguments(1, withStandby).Should(needsTheWebhook())
		Expect(try(1, "inject true on-loss exec standbys 1")).To(needsTheWebhook())
		Expect(try(2, withMode+" standbys 2")).To(needsTheWebhook())
		for _, keys := range []string{
			"", withMode, withMode + " standbys 0", "standbys 1", "on-loss exec standbys 1", "mode ask standbys 1",
			withStandby + " on-loss none", withStandby + " inject false",
		} {
			Expect(try(2, keys)).To(needsTheWebhook(), keys)
			for _, replicas := range []int{0, 1} {
				Expect(try(replicas, keys)).To(Succeed(), "%d replicas with %q", replicas, keys)
			}
			Expect(try(3, keys)).To(Or(Succeed(), MatchError(ContainSubstring("podlease-removal"))), keys)
		}
		for _, replicas := range []int{0, 2, 3} {
			Expect(try(replicas, withStandby+" ttl 20s")).To(Succeed())
		}
		owned := s.object(1, withStandby)
		owned.SetOwnerReferences([]metav1.OwnerReference{
			{APIVersion: "example.com/v1", Kind: "Shop", Name: "main", UID: "1", Controller: new(true)},
		})
		Expect(s.apply(owned, client.DryRunAll)).To(BeEquivalentTo(1))
		Expect(s.warnings.String()).To(ContainSubstring("its owner, the Shop main, scales"))

		By("kubectl scale, and the way back")
		s.scale(1)
		Expect(s.replicas()).To(BeEquivalentTo(1))
		s.scale(0)
		Expect(s.write(1, "")).To(BeEquivalentTo(1))
	})

	It("does not keep the garbage collector from a deleted workload while the webhook is down", func() {
		Expect(s.write(1, withStandby)).To(BeEquivalentTo(2))
		s.scale(1)
		s.addDeadWebhook()
		o, _ := s.stored()
		finish := func() error {
			return objects.Patch(s.ctx, o, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`)),
				client.DryRunAll)
		}
		Eventually(finish).Should(needsTheWebhook())
		Expect(objects.Delete(s.ctx, o, client.PropagationPolicy(metav1.DeletePropagationForeground))).To(Succeed())
		Expect(finish()).To(Succeed())
	})
}, Entry("of a Deployment", "Deployment"), Entry("of a StatefulSet", "StatefulSet"))

var _ = It("The annotation standbys adds no Pod that webhook.objectSelector leaves without a sidecar", func() {
	s := newSingleton(GinkgoT().Context(), "Deployment")
	s.addDeadWebhook(`--set-json=webhook.objectSelector={"matchLabels": {"team": "a"}, "matchExpressions": [
		{"key": "tier", "operator": "NotIn", "values": ["test"]},
		{"key": "zone", "operator": "Exists"}, {"key": "skip", "operator": "DoesNotExist"}]}`)
	try := func(labels string) error {
		o := s.object(1, withStandby)
		for pair := range slices.Chunk(strings.Fields(labels), 2) {
			Expect(unstructured.SetNestedField(o.Object, pair[1], "spec", "template", "metadata", "labels", pair[0])).
				To(Succeed())
		}
		_, err := s.apply(o, client.DryRunAll)
		return err
	}
	Eventually(try).WithArguments("team a zone x").Should(needsTheWebhook())
	Expect(try("team a zone x tier web")).To(needsTheWebhook())
	for _, labels := range []string{
		"zone x", "team b zone x", "team a", "team a zone x tier test", "team a zone x skip x",
	} {
		Expect(try(labels)).To(Succeed(), labels)
	}
})

// Helm 3 sends the difference to the live object, and Helm 4 applies on the server's side.
var _ = DescribeTable("A chart without a value for replicas gets a standby, keeps it, and loses it on the way back",
	func(ctx SpecContext, helm, kind, replicas string) {
		s := newSingleton(ctx, kind)
		chart := s.chart(replicas)
		upgrade := func(version int, annotations string) int64 {
			s.run(helm, "upgrade", "--install", "orders", chart, fmt.Sprint("--set=version=", version),
				"--set-json=podAnnotations={"+annotations+"}")
			return s.replicas()
		}
		const mode, standby = `"podlease.io/mode": "worker"`, `"podlease.io/mode": "worker", "podlease.io/standbys": "1"`
		Expect(upgrade(1, "")).To(BeEquivalentTo(1))
		Expect(upgrade(1, mode)).To(BeEquivalentTo(1))
		s.finishRollout()
		Expect(upgrade(1, standby)).To(BeEquivalentTo(2))
		Expect(upgrade(2, standby)).To(BeEquivalentTo(2), "in an unfinished rollout")
		s.run(helm, "rollback", "orders")
		Expect(s.replicas()).To(BeEquivalentTo(2))
		s.run(helm, "rollback", "orders", "1")
		Expect(s.replicas()).To(BeEquivalentTo(1))
	},
	Entry("Helm 3", "helm", "Deployment", "replicas: 1"),
	Entry("Helm 4", "helm4", "StatefulSet", "replicas: 1"),
	Entry("Helm 3, no field replicas", "helm", "StatefulSet", ""),
	Entry("Helm 4, no field replicas", "helm4", "Deployment", ""),
)
