package tool_test

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// createObject creates an object from YAML until the end of the spec. Its name is web.
func createObject(ctx context.Context, namespace, group, resource, spec string) {
	GinkgoHelper()
	body, err := yaml.YAMLToJSON(fmt.Appendf(nil, "{metadata: {name: web}, spec: %s}", spec))
	Expect(err).NotTo(HaveOccurred())
	path := fmt.Sprintf("%s/namespaces/%s/%s", group, namespace, resource)
	Expect(admin.RESTClient().Post().AbsPath(path).Param("fieldValidation", "Strict").
		SetHeader("Content-Type", "application/json").Body(body).Do(ctx).Error()).To(Succeed())
	DeferCleanup(func(ctx context.Context) error {
		return admin.RESTClient().Delete().AbsPath(path, "web").
			Param("propagationPolicy", string(metav1.DeletePropagationBackground)).Do(ctx).Error()
	})
}

var _ = Describe("The findings of podlease doctor", func() {
	const core, apps, batch, networking = "/api/v1", "/apis/apps/v1", "/apis/batch/v1", "/apis/networking.k8s.io/v1"
	const app = `{name: app, image: "127.0.0.1:1/app", command: [/app], ports: [{name: http, containerPort: 8080}]}`
	workload := func(annotations, more string) string {
		return fmt.Sprintf("{selector: {matchLabels: {app: web}}, %s template: "+
			"{metadata: {labels: {app: web}, annotations: {%s}}, spec: {containers: [%s]}}}", more, annotations, app)
	}
	const server = "podlease.io/mode: server"
	examine := func(ctx context.Context, namespace string) diagnosis {
		return diagnose(podlease(ctx, "doctor", "-n", namespace, "-o=json"))
	}
	says := func(verdict, found, advice, section string) OmegaMatcher {
		return And(HaveField("Verdict", verdict), HaveField("Found", ContainSubstring(found)),
			HaveField("Advice", ContainSubstring(advice)), HaveField("Docs", HaveSuffix("runbook.md#"+section)))
	}

	It("have the port of a Service that a NetworkPolicy closes", func(ctx SpecContext) {
		ns := newNamespace(ctx, "closed-port")
		createObject(ctx, ns, core, "services", "{selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}")
		createObject(ctx, ns, networking, "networkpolicies",
			"{podSelector: {}, ingress: [{ports: [{port: http}, {port: 28442}, {port: 29442}]}]}")
		closed := says("warning", "no NetworkPolicy allows port 8080, to which Service web leads", "at port 8080",
			"client-port-closed")
		pod{ns, "web", "web-a", "active", answersAs("active", ""), func(p *corev1.Pod) {
			p.Labels["app"], p.Annotations["podlease.io/mode"] = "web", "server"
			p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
		}}.create(ctx)
		Expect(examine(ctx, ns).of("client-port-closed")).To(closed, "for a Pod of an unknown owner")

		createObject(ctx, ns, apps, "deployments", workload(server, ""))
		var found []check
		Expect(examine(ctx, ns).Set).To(ContainElement(closed, &found))
		Expect(found).To(ConsistOf(HaveField("Found", HavePrefix("Deployment closed-port/web: "))))
	}, SpecTimeout(timeout))

	It("have the container that a LimitRange refuses, as a warning only while a Pod is missing", func(ctx SpecContext) {
		ns := newNamespace(ctx, "limit-range")
		createObject(ctx, ns, apps, "statefulsets", workload(server, ""))
		createObject(ctx, ns, core, "limitranges", "{limits: [{type: Container, max: {cpu: 200m}}]}")
		const found, advice = `container "podlease-forwarder" has the cpu request 250m`, "podlease.io/forward-cpu"
		Expect(examine(ctx, ns).of("limit-range-refuses-pods")).To(says("warning", found, advice, "containers-do-not-fit"))
		pod{ns, "web", "web-0", "active", answersAs("active", ""), nil}.create(ctx)
		Expect(examine(ctx, ns).of("limit-range-refuses-pods")).To(says("fit", found, advice, "containers-do-not-fit"))
	}, SpecTimeout(timeout))

	It("have a quota that leaves a Job without a Pod", func(ctx SpecContext) {
		ns := newNamespace(ctx, "quota")
		createObject(ctx, ns, core, "resourcequotas", "{hard: {requests.memory: 32Mi}}")
		createObject(ctx, ns, batch, "jobs", "{template: {metadata: {annotations: {podlease.io/mode: worker}}, "+
			"spec: {restartPolicy: Never, containers: ["+app+"]}}}")
		Expect(examine(ctx, ns).of("quota-too-small")).
			To(says("warning", "ResourceQuota web has 32Mi", "podlease.io/memory", "containers-do-not-fit"))
	}, SpecTimeout(timeout))

	It("have the warnings and hints of the check at apply as notes", func(ctx SpecContext) {
		ns := newNamespace(ctx, "notes")
		createObject(ctx, ns, apps, "statefulsets",
			workload(server, "replicas: 2, updateStrategy: {rollingUpdate: {partition: 1}},"))
		createObject(ctx, ns, batch, "cronjobs", `{schedule: "@daily", jobTemplate: {spec: {podReplacementPolicy: Failed, `+
			"template: {metadata: {annotations: {podlease.io/mode: cron, podlease.io/app-container: app}}, "+
			"spec: {restartPolicy: Never, containers: ["+app+", {name: proxy, image: proxy}]}}}}}")
		d := examine(ctx, ns)
		Expect(d.of("canary-takes-all")).To(says("fit", "partition: 1", "a lock of its own", "workload-warning"))
		Expect(d.of("run-never-ends")).To(says("fit", "container proxy", "native sidecar", "run-never-ends"))
		Expect(d.of("run-lost")).To(says("fit", "podReplacementPolicy", "remove", "workload-warning"))
	}, SpecTimeout(timeout))
})
