package tool_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/controller/webhook"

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

// oneQuorum lets each namespace use the quorum.
type oneQuorum struct{ webhook.Quorums }

func (oneQuorum) MayUse(context.Context, string, string) (bool, error) { return true, nil }

// applyAgain sends the stored Deployment web to the check at apply. This API server has no webhook,
// so it also stores a workload that the check refuses.
func applyAgain(ctx context.Context, namespace string, operation admissionv1.Operation) admission.Response {
	GinkgoHelper()
	log.SetLogger(GinkgoLogr)
	live, err := client.New(server.AdminConfig(), client.Options{})
	Expect(err).NotTo(HaveOccurred())
	stored, err := admin.RESTClient().Get().AbsPath("/apis/apps/v1/namespaces", namespace, "deployments/web").DoRaw(ctx)
	Expect(err).NotTo(HaveOccurred())
	var request admission.Request
	request.Kind.Kind, request.Namespace, request.Operation = "Deployment", namespace, operation
	request.Object.Raw, request.OldObject.Raw = stored, stored
	handler := &webhook.Workloads{
		Settings: injection.Settings{Quorums: map[string]injection.QuorumSettings{"default": {Nodes: []string{"redis"}}}},
		Quorums:  oneQuorum{}, Live: live,
		Conflicts: func(context.Context, *corev1.Pod) (string, error) { return "", nil },
	}
	return handler.Handle(ctx, request)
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

	It("have a UDP port without a Service, unless the user may not see the Services", func(ctx SpecContext) {
		ns := newNamespace(ctx, "udp-port")
		createObject(ctx, ns, apps, "deployments",
			strings.Replace(workload("podlease.io/mode: worker", "paused: true,"), "name: http", "protocol: UDP", 1))
		missing := says("warning", "the UDP port 8080", "readiness gating", "ambiguous-workload")
		Expect(examine(ctx, ns).Set).To(ContainElement(missing))

		token := reader(ctx, ns)
		role, err := admin.RbacV1().Roles(ns).Get(ctx, "reader", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		role.Rules = append(role.Rules,
			rbacv1.PolicyRule{APIGroups: []string{"apps", "batch"}, Resources: []string{"*"}, Verbs: []string{"list"}})
		Expect(admin.RbacV1().Roles(ns).Update(ctx, role, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())
		seesWorkload := ContainElement(HaveField("Found", ContainSubstring("a paused rollout")))
		Eventually(ctx, func() []check { return diagnose(podleaseAs(ctx, token, ns, "doctor", "-o=json")).Set }).
			Should(And(seesWorkload, Not(ContainElement(missing))))
	}, SpecTimeout(timeout))

	It("have the port of a Service that a NetworkPolicy closes", func(ctx SpecContext) {
		ns := newNamespace(ctx, "closed-port")
		createObject(ctx, ns, core, "services", "{selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}")
		createObject(ctx, ns, networking, "networkpolicies",
			"{podSelector: {}, ingress: [{ports: [{port: http}, {port: 28442}, {port: 29442}]}]}")
		closed := says("warning", "no NetworkPolicy allows port 8080, to which Service web leads", "open port 8080",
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

	It("have a stored workload that a new cluster would refuse, until its owner accepts it", func(ctx SpecContext) {
		ns := newNamespace(ctx, "local-traffic")
		createObject(ctx, ns, apps, "deployments", workload(server, ""))
		createObject(ctx, ns, core, "services",
			"{type: NodePort, externalTrafficPolicy: Local, selector: {app: web}, ports: [{port: 80, targetPort: http}]}")
		hidden := ContainElement(says("warning", "Service web has externalTrafficPolicy: Local",
			"add service/web to podlease.io/accept", "ambiguous-workload"))
		Expect(examine(ctx, ns).Set).To(hidden)

		const accept = `{"spec": {"template": {"metadata": {"annotations": {"podlease.io/accept": "service/web"}}}}}`
		Expect(admin.AppsV1().Deployments(ns).Patch(ctx, "web", types.MergePatchType, []byte(accept),
			metav1.PatchOptions{})).Error().NotTo(HaveOccurred())
		Expect(examine(ctx, ns).Set).NotTo(hidden)
	}, SpecTimeout(timeout))

	DescribeTable("have a CronJob with the name of a workload under podlease", func(ctx SpecContext, resource string) {
		ns := newNamespace(ctx, "same-name-"+resource)
		createObject(ctx, ns, batch, "cronjobs", `{schedule: "@daily", jobTemplate: {spec: {template: {`+
			`metadata: {annotations: {podlease.io/mode: cron}}, spec: {restartPolicy: Never, containers: [`+app+`]}}}}}`)
		neverRuns := ContainElement(says("warning", "web never does its work", "podlease.io/lock", "run-never-starts"))
		Expect(examine(ctx, ns).Set).NotTo(neverRuns)
		createObject(ctx, ns, apps, resource, workload("podlease.io/mode: worker", ""))
		Expect(examine(ctx, ns).Set).To(neverRuns)
	},
		Entry("a Deployment", "deployments", SpecTimeout(timeout)),
		Entry("a StatefulSet", "statefulsets", SpecTimeout(timeout)),
		Entry("a DaemonSet", "daemonsets", SpecTimeout(timeout)),
	)

	It("have the container that a LimitRange refuses, as a warning only while a Pod is missing", func(ctx SpecContext) {
		ns := newNamespace(ctx, "limit-range")
		createObject(ctx, ns, apps, "statefulsets", workload(server, ""))
		createObject(ctx, ns, core, "limitranges", "{limits: [{type: Container, max: {cpu: 200m}}]}")
		const found, advice = `container "podlease-forwarder" has the cpu request 250m`, "podlease.io/forward-cpu"
		Expect(examine(ctx, ns).of("limit-range-refuses-pods")).To(says("warning", found, advice, "containers-do-not-fit"))
		pod{ns, "web", "web-0", "active", answersAs("active", ""), nil}.create(ctx)
		Expect(examine(ctx, ns).of("limit-range-refuses-pods")).To(says("fit", found, advice, "containers-do-not-fit"))
	}, SpecTimeout(timeout))

	DescribeTable("are those of adopt and of the check at apply", func(ctx SpecContext, set, more, kind, verdict string) {
		ns := newNamespace(ctx, fmt.Sprint("callers-", CurrentSpecReport().LineNumber()))
		createObject(ctx, ns, core, "services", "{selector: {app: web}, ports: [{port: 80, targetPort: http}]}")
		createObject(ctx, ns, apps, "deployments", workload(set, more))

		d := examine(ctx, ns)
		Expect(d.of(kind).Verdict).To(Equal(verdict))
		var doctor []string
		for _, c := range d.Set {
			if text, found := strings.CutPrefix(c.Found, "Deployment "+ns+"/web: "); found {
				doctor = append(doctor, strings.TrimSuffix(text+": "+c.Advice, ": "))
			}
		}

		var plan struct{ Blockers, Warnings []string }
		printed := podlease(ctx, "adopt", "-n", ns, "deployment/web", "--check", "-o=json")
		Expect(json.Unmarshal([]byte(printed.stdout), &plan)).To(Succeed(), printed.stderr)
		for _, blocker := range plan.Blockers {
			plan.Warnings = append(plan.Warnings, strings.TrimPrefix(blocker, "the webhook would refuse the workload: "))
		}
		Expect(plan.Warnings).To(ConsistOf(doctor))

		Expect(applyAgain(ctx, ns, admissionv1.Update).Warnings).To(ConsistOf(doctor))
		Expect(applyAgain(ctx, ns, admissionv1.Create).Allowed).To(Equal(printed.code == 0))
	},
		Entry("nothing", server, "", "workload-warning", ""),
		Entry("a refused Pod", server+", podlease.io/ttl: banana", "", "workload-refused", "warning"),
		Entry("a refused strategy", server+", podlease.io/readiness: active", "replicas: 3,", "workload-refused", "warning"),
		Entry("a misspelled key", server+", podlease.io/tll: 5s", "", "misplaced-setting", "warning"),
		Entry("a warning for each Pod", server+`, podlease.io/priority: "5"`, "", "workload-warning", "fit"),
		Entry("a missing probe", "podlease.io/mode: ask", "", "workload-warning", "fit"),
		Entry("a paused rollout", server, "paused: true,", "canary-takes-all", "fit"),
		Entry("forwarded metrics", server+`, prometheus.io/scrape: "true"`, "", "metrics-forwarded", "warning"),
		Entry("a part", server+", cni.projectcalico.org/ipAddrs: a", "", "part-loses-work", "warning"),
	)

	It("have a monitor at a forwarded port, which adopt names too", func(ctx SpecContext) {
		Expect(admin.RESTClient().Post().AbsPath("/apis/apiextensions.k8s.io/v1/customresourcedefinitions").
			Body([]byte(`{"metadata": {"name": "podmonitors.monitoring.coreos.com"}, "spec": {
"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"plural": "podmonitors", "kind": "PodMonitor"},
"versions": [{"name": "v1", "served": true, "storage": true,
"schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}`)).
			Do(ctx).Error()).To(Succeed())
		ns := newNamespace(ctx, "monitor")
		Eventually(ctx, func() error {
			return admin.RESTClient().Post().AbsPath("/apis/monitoring.coreos.com/v1/namespaces", ns, "podmonitors").
				Body([]byte(`{"apiVersion": "monitoring.coreos.com/v1", "kind": "PodMonitor", "metadata": {"name": "web"},
"spec": {"podMetricsEndpoints": [{"port": "http"}]}}`)).Do(ctx).Error()
		}).Should(Succeed())
		createObject(ctx, ns, apps, "deployments", workload(server, ""))
		Expect(diagnose(podlease(ctx, "doctor", "-o=json")).of("monitor-counts-twice")).
			To(says("fit", "PodMonitor web", "action: drop", "metrics-count-twice"))
		Expect(podlease(ctx, "adopt", "-n", ns, "deployment/web").stdout).To(ContainSubstring("PodMonitor web"))
	}, SpecTimeout(timeout))

	It("have a quota that leaves a Job without a Pod", func(ctx SpecContext) {
		ns := newNamespace(ctx, "quota")
		createObject(ctx, ns, core, "resourcequotas", "{hard: {requests.memory: 32Mi}}")
		createObject(ctx, ns, batch, "jobs", "{template: {metadata: {annotations: {podlease.io/mode: worker}}, "+
			"spec: {restartPolicy: Never, containers: ["+app+"]}}}")
		Expect(examine(ctx, ns).of("quota-too-small")).
			To(says("warning", "ResourceQuota web has 32Mi", "podlease.io/memory", "containers-do-not-fit"))
	}, SpecTimeout(timeout))

	DescribeTable("have a run that gets no Pod", func(
		ctx SpecContext, waited time.Duration, s batchv1.JobStatus, warns bool,
	) {
		ns := newNamespace(ctx, fmt.Sprintf("no-pod-%v-%d-%d", waited, s.Active, s.Failed))
		createObject(ctx, ns, batch, "cronjobs", `{schedule: "@daily", jobTemplate: {spec: {template: {`+
			`metadata: {annotations: {podlease.io/mode: cron}}, spec: {restartPolicy: Never, containers: [`+app+`]}}}}}`)
		cron, err := admin.BatchV1().CronJobs(ns).Get(ctx, "web", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		jobs := admin.BatchV1().Jobs(ns)
		owner := metav1.NewControllerRef(cron, batchv1.SchemeGroupVersion.WithKind("CronJob"))
		job, err := jobs.Create(ctx, &batchv1.Job{Spec: cron.Spec.JobTemplate.Spec, ObjectMeta: metav1.ObjectMeta{
			Name: "web-1", OwnerReferences: []metav1.OwnerReference{*owner},
		}}, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(jobs.Delete, job.Name, metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
		job.Status = s
		job.Status.StartTime = &metav1.Time{Time: time.Now().Add(-2 * time.Hour)}
		job, err = jobs.UpdateStatus(ctx, job, metav1.UpdateOptions{})
		Expect(err).NotTo(HaveOccurred())
		for i := range job.ManagedFields {
			job.ManagedFields[i].Manager = "earlier" // the API server ignores a change of the time alone
			job.ManagedFields[i].Time = &metav1.Time{Time: time.Now().Add(-waited)}
		}
		Expect(jobs.Update(ctx, job, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())

		warning := ContainElement(says("warning", "Job web-1 has had no Pod", "fix", "webhook-refuses-a-pod"))
		if !warns {
			warning = Not(ContainElement(HaveField("Name", "pods-not-created")))
		}
		Expect(examine(ctx, ns).Set).To(warning)
	},
		Entry("after 10 minutes", 11*time.Minute, batchv1.JobStatus{}, true, SpecTimeout(timeout)),
		Entry("for its retry", 11*time.Minute, batchv1.JobStatus{Failed: 1}, true, SpecTimeout(timeout)),
		Entry("but not while it may wait for a quota, or after an eviction that it does not count",
			9*time.Minute, batchv1.JobStatus{}, false, SpecTimeout(timeout)),
		Entry("and no long run", time.Hour, batchv1.JobStatus{Active: 1}, false, SpecTimeout(timeout)),
	)

	It("have the warnings and hints of the check at apply as notes", func(ctx SpecContext) {
		ns := newNamespace(ctx, "notes")
		createObject(ctx, ns, apps, "statefulsets",
			workload(server, "replicas: 2, updateStrategy: {rollingUpdate: {partition: 1}},"))
		createObject(ctx, ns, batch, "cronjobs", `{schedule: "@daily", jobTemplate: {spec: {`+
			"template: {metadata: {annotations: {podlease.io/mode: cron, podlease.io/app-container: app}}, "+
			"spec: {restartPolicy: Never, containers: ["+app+", {name: proxy, image: proxy}]}}}}}")
		d := examine(ctx, ns)
		Expect(d.of("canary-takes-all")).To(says("fit", "partition: 1", "a lock of its own", "workload-warning"))
		Expect(d.of("run-never-ends")).To(says("fit", "container proxy", "native sidecar", "run-never-ends"))
	}, SpecTimeout(timeout))

	It(`note several replicas with inject: "false", also if the workload itself has the mode`, func(ctx SpecContext) {
		ns := newNamespace(ctx, "declined")
		createObject(ctx, ns, apps, "deployments", workload(server+`, podlease.io/inject: "false"`, "replicas: 2,"))
		isNote := says("fit", "all Pods work at once", "run one replica", "bring-podlease-back")
		Expect(examine(ctx, ns).of("podlease-declined")).To(isNote)

		patch := []byte(`{"metadata": {"annotations": {"podlease.io/mode": "server"}}}`)
		Expect(admin.AppsV1().Deployments(ns).Patch(ctx, "web", types.MergePatchType, patch, metav1.PatchOptions{})).
			Error().NotTo(HaveOccurred())
		Expect(examine(ctx, ns).of("podlease-declined")).To(isNote)
	}, SpecTimeout(timeout))
})
