package tool_test

import (
	"context"
	"encoding/json"
	"regexp"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// adoption is the output of podlease adopt -o json.
type adoption struct {
	Mode           string
	Warnings       []string
	Steps, WayBack steps
}

type steps []struct{ Commands []string }

func adoptionOf(r result) (a adoption) {
	GinkgoHelper()
	Expect(r.code).To(BeZero(), r.stdout+r.stderr)
	Expect(json.Unmarshal([]byte(r.stdout), &a)).To(Succeed())
	return a
}

var patchCommand = regexp.MustCompile(`^kubectl -n (\S+) patch (\w+)/(\S+) --type=(\w+) -p '(.*)'$`)

// apply sends the patches of the steps. This API server has no Pods to wait for.
func (all steps) apply(ctx context.Context) {
	GinkgoHelper()
	groups := map[string]string{
		"deployment": "/apis/apps/v1", "service": "/api/v1", "horizontalpodautoscaler": "/apis/autoscaling/v2",
	}
	for _, step := range all {
		for _, command := range step.Commands {
			if m := patchCommand.FindStringSubmatch(command); m != nil {
				kind := map[string]types.PatchType{"merge": types.MergePatchType, "json": types.JSONPatchType}[m[4]]
				Expect(admin.RESTClient().Patch(kind).AbsPath(groups[m[2]], "namespaces", m[1], m[2]+"s", m[3]).
					Param("fieldValidation", "Strict").Body([]byte(m[5])).Do(ctx).Error()).To(Succeed(), command)
			}
		}
	}
}

// withCommand keeps adopt from asking a registry outside the machine.
func withCommand(d *appsv1.Deployment) {
	app := &d.Spec.Template.Spec.Containers[0]
	app.Image, app.Command = "127.0.0.1:1/app", []string{"/app"}
}

var _ = Describe("podlease adopt", func() {
	get := func(ctx context.Context, ns, name string) *appsv1.Deployment {
		GinkgoHelper()
		d, err := admin.AppsV1().Deployments(ns).Get(ctx, name, metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		return d
	}

	It("changes nothing, and prints patches that make a server", func(ctx SpecContext) {
		ns := newNamespace(ctx, "adopt-server")
		createDeployment(ctx, ns, "orders", withCommand)
		createService(ctx, ns, "orders", map[string]string{"app": "orders"})
		before := get(ctx, ns, "orders")
		plan := adoptionOf(podlease(ctx, "adopt", "-n", ns, "deployment/orders", "-o=json"))
		Expect(get(ctx, ns, "orders")).To(Equal(before))

		plan.Steps.apply(ctx)
		d := get(ctx, ns, "orders")
		Expect(d.Spec.Template.Annotations).To(Equal(map[string]string{"podlease.io/mode": "server"}))
		Expect(*d.Spec.Replicas).To(BeEquivalentTo(2))
		s, err := admin.CoreV1().Services(ns).Get(ctx, "orders", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(s.Spec.Ports[0].TargetPort.StrVal).To(Equal(d.Spec.Template.Spec.Containers[0].Ports[0].Name))
		again := adoptionOf(podlease(ctx, "adopt", "-n", ns, "deploy", "orders", "-o=json"))
		Expect(again.Steps).To(BeEmpty())
		Expect(again.Warnings).To(BeEmpty())
	}, SpecTimeout(timeout))

	It("has a way back that keeps the affinities and annotations that were added later", func(ctx SpecContext) {
		ns := newNamespace(ctx, "adopt-back")
		createDeployment(ctx, ns, "orders", withCommand)
		plan := adoptionOf(podlease(ctx, "adopt", "-n", ns, "deployment/orders", "-o=json"))
		plan.Steps.apply(ctx)
		const later = `{"spec": {"template": {"metadata": {"annotations": {"team": "shop"}}, "spec": {"affinity": {
			"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "preference": {}}]},
			"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "rack"}]}}}}}}`
		d, err := admin.AppsV1().Deployments(ns).
			Patch(ctx, "orders", types.MergePatchType, []byte(later), metav1.PatchOptions{})
		Expect(err).NotTo(HaveOccurred())
		want := d.Spec.Template.Spec.Affinity
		Expect(want.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution).To(HaveLen(1))
		want.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution = nil

		plan.WayBack.apply(ctx)
		template := get(ctx, ns, "orders").Spec.Template
		Expect(template.Spec.Affinity).To(Equal(want))
		Expect(template.Annotations).To(Equal(map[string]string{"team": "shop"}))
	}, SpecTimeout(timeout))

	It("warns about a ServiceAccount that is a hook", func(ctx SpecContext) {
		ns := newNamespace(ctx, "adopt-hook")
		Expect(admin.CoreV1().ServiceAccounts(ns).Create(ctx, &corev1.ServiceAccount{
			ObjectMeta: metav1.ObjectMeta{Name: "shop", Annotations: map[string]string{"helm.sh/hook": "pre-upgrade"}},
		}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		createDeployment(ctx, ns, "orders", func(d *appsv1.Deployment) {
			withCommand(d)
			d.Spec.Template.Spec.ServiceAccountName = "shop"
		})
		plan := adoptionOf(podlease(ctx, "adopt", "-n", ns, "deployment/orders", "-o=json"))
		Expect(plan.Warnings).To(ContainElement(ContainSubstring("ServiceAccount shop is a hook of Helm")))
	}, SpecTimeout(timeout))

	It("names a LimitRange that would refuse the forwarder", func(ctx SpecContext) {
		ns := newNamespace(ctx, "adopt-limits")
		createDeployment(ctx, ns, "orders", withCommand)
		createService(ctx, ns, "orders", map[string]string{"app": "orders"})
		Expect(admin.CoreV1().LimitRanges(ns).Create(ctx, &corev1.LimitRange{
			ObjectMeta: metav1.ObjectMeta{Name: "small"}, Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{{
				Type: corev1.LimitTypeContainer, Max: corev1.ResourceList{"cpu": resource.MustParse("200m")},
			}}},
		}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		Expect(adoptionOf(podlease(ctx, "adopt", "-n", ns, "deployment/orders", "-o=json")).Warnings).
			To(ContainElement(MatchRegexp(`LimitRange small .* "podlease-forwarder"`)))
	}, SpecTimeout(timeout))

	It("has no steps for a Deployment whose Pods an Argo Rollout runs", func(ctx SpecContext) {
		ns := newNamespace(ctx, "adopt-rollout")
		createDeployment(ctx, ns, "orders", withCommand)
		post := func(path, body string) error {
			return admin.RESTClient().Post().AbsPath(path).SetHeader("Content-Type", "application/json").
				Body([]byte(body)).Do(ctx).Error()
		}
		Expect(post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", `{
			"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
			"metadata": {"name": "rollouts.argoproj.io"},
			"spec": {"group": "argoproj.io", "scope": "Namespaced", "names": {"kind": "Rollout", "plural": "rollouts"},
				"versions": [{"name": "v1alpha1", "served": true, "storage": true,
					"schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}`)).
			To(Succeed())
		Eventually(post).WithArguments("/apis/argoproj.io/v1alpha1/namespaces/"+ns+"/rollouts", `{
			"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "metadata": {"name": "canary"},
			"spec": {"workloadRef": {"kind": "Deployment", "name": "orders"}}}`).WithTimeout(timeout).Should(Succeed())
		r := podlease(ctx, "adopt", "-n", ns, "deployment/orders")
		Expect(r.code).To(Equal(1))
		Expect(r.stdout).To(ContainSubstring("Rollout canary runs the Pods"))
	}, SpecTimeout(timeout))

	It("reads the claim and the autoscaler of a worker, or says that it may not", func(ctx SpecContext) {
		ns := newNamespace(ctx, "adopt-worker")
		createDeployment(ctx, ns, "consumer", func(d *appsv1.Deployment) {
			withCommand(d)
			d.Spec.Template.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"},
			}}}
		})
		Expect(admin.CoreV1().PersistentVolumeClaims(ns).Create(ctx, &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{
				AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{"storage": resource.MustParse("1")}},
			},
		}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		autoscalers := admin.AutoscalingV2().HorizontalPodAutoscalers(ns)
		Expect(autoscalers.Create(ctx, &autoscalingv2.HorizontalPodAutoscaler{
			ObjectMeta: metav1.ObjectMeta{Name: "consumer"}, Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
				ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{
					APIVersion: "apps/v1", Kind: "Deployment", Name: "consumer",
				}, MaxReplicas: 9,
			},
		}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())

		token := reader(ctx, ns)
		Expect(admin.RbacV1().Roles(ns).Update(ctx, &rbacv1.Role{
			ObjectMeta: metav1.ObjectMeta{Name: "reader"}, Rules: []rbacv1.PolicyRule{{
				APIGroups: []string{"", "apps"}, Resources: []string{"deployments", "services"}, Verbs: []string{"get", "list"},
			}},
		}, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())
		Eventually(func() string { return podleaseAs(ctx, token, ns, "adopt", "deployment/consumer").stdout }).
			WithContext(ctx).WithTimeout(timeout).Should(ContainSubstring("not checked: list persistentvolumeclaims"))

		plan := adoptionOf(podlease(ctx, "adopt", "-n", ns, "deployment/consumer", "-o=json"))
		Expect(plan.Warnings).To(ContainElement(ContainSubstring("ReadWriteOnce claim")))
		plan.Steps.apply(ctx)
		Expect(get(ctx, ns, "consumer").Spec.Template.Spec.Affinity.PodAffinity).NotTo(BeNil())
		Expect(autoscalers.Get(ctx, "consumer", metav1.GetOptions{})).To(HaveField("Spec.MaxReplicas", int32(2)))
	}, SpecTimeout(timeout))
})
