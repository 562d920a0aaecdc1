package admission_test

import (
	"regexp"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var laterRemedy = regexp.MustCompile(`\n  \d+\. `)

// refusal joins each problem with its numbered remedies, so that one pattern fits a refusal and its warning.
func refusal(pattern string) OmegaMatcher {
	asWarnings := func(err error) string {
		return laterRemedy.ReplaceAllString(strings.ReplaceAll(err.Error(), "\n  1. ", ": "), "; or ")
	}
	return And(HaveOccurred(), WithTransform(asWarnings, MatchRegexp("denied(?s:.*)"+pattern)))
}

const (
	restored      = "labels: {velero.io/restore-name: monday}"
	restoredAgain = "labels: {velero.io/restore-name: tuesday}"
	controlled    = "ownerReferences: [{apiVersion: example.com/v1, kind: Shop, name: main, uid: '1', controller: true}]"

	reloader  = "name: reloader, image: reloader, command: [/reload]"
	saves     = "lifecycle: {preStop: {exec: {command: [sh, -c, 'sleep 1;save']}}}"
	ownClaims = "volumeClaimTemplates: [{metadata: {name: data}, " +
		"spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}}}]"
	migrates  = "initContainers: [{name: charge, image: charge}]"
	recreates = "strategy: {type: Recreate}"
)

var (
	cronJob    = orders("CronJob").keys("mode: cron")
	sharedCron = cronJob.keys("lock: NS/database")
	copiedCron = sharedCron.keys("run-id: schedule")
	reloading  = worker("Deployment").containers(reloader, appContainer).keys("accept: container/reloader")
	httpServer = orders("Deployment").keys("mode: server").app("ports: [{name: http, containerPort: 8080}]")
)

func localService(target string) draft {
	return draft{}.with(`{apiVersion: v1, kind: Service, metadata: {namespace: NS, name: front}, spec: {type: NodePort,
		externalTrafficPolicy: Local, selector: {app: orders}, ports: [{port: 80, targetPort: ` + target + `}]}}`)
}

var _ = DescribeTable("An ambiguous workload is refused, unless it is cured, recovered or stored",
	func(ctx SpecContext, beside []draft, wrong draft, message string, cures ...draft) {
		s := among(ctx, beside...)
		Expect(s.put(wrong)).To(refusal(message))
		Expect(s.put(wrong)).NotTo(MatchError(ContainSubstring("secret")))

		By("an owner exempts only a Job")
		owned := refusal(message)
		if wrong.kind == "Job" {
			owned = Succeed()
		}
		Expect(among(ctx, beside...).put(wrong.meta(controlled))).To(owned)

		By("a restore gets the warning")
		Expect(s.put(wrong.meta(restored))).To(Succeed())
		Expect(s.warnings.String()).To(MatchRegexp(message))
		if wrong.kind == "Job" { // its template cannot change
			return
		}

		By("the stored workload can be changed and scaled")
		Expect(s.put(wrong.annotations("version: '2'"))).To(Succeed())
		Expect(s.warnings.String()).To(MatchRegexp(message))
		if wrong.kind == "Deployment" || wrong.kind == "StatefulSet" {
			Expect(s.put(wrong.spec("replicas: 0"))).To(Succeed())
			Expect(s.put(wrong.spec("replicas: 3"))).To(Succeed())
		}

		for _, cured := range cures {
			s := among(ctx, append(beside, cured)...)
			Expect(s.warnings.String()).NotTo(MatchRegexp(message))
		}
	},
	Entry("the mode on the Deployment", nil, orders("Deployment").meta("annotations: {podlease.io/mode: worker}"),
		"podlease.io/mode has no effect in metadata.annotations: put it under spec.template.metadata.annotations",
		worker("Deployment").meta("annotations: {podlease.io/mode: worker}"),
		orders("Deployment").meta("annotations: {podlease.io/mode: worker}").keys("inject: 'false'")),
	Entry("the mode as a label", nil, orders("DaemonSet").template("{metadata: {labels: {podlease.io/mode: worker}}}"),
		"no effect in spec.template.metadata.labels", worker("DaemonSet")),
	Entry("the mode on a Job's template", nil,
		orders("CronJob").spec("jobTemplate: {metadata: {annotations: {podlease.io/mode: cron}}}"),
		"put it under spec.jobTemplate.spec.template.metadata.annotations", cronJob),
	Entry("a typo in the mode's key", nil, orders("Deployment").keys("mod: worker"),
		"podlease.io/mod has no effect .* write it as podlease.io/mode",
		orders("Deployment").annotations("example.com/mod: worker")),
	Entry("a short prefix", nil, orders("Deployment").annotations("podlease/mode: worker"), "as podlease.io/mode",
		worker("Deployment").annotations("release/mode: fast")),
	Entry("a typo in the prefix", nil, orders("Deployment").annotations("pdolease.io/mode: worker"),
		"as podlease.io/mode"),
	Entry("a typo in the lock's key", nil, worker("Deployment").keys("lokc: NS/a"), "as podlease.io/lock"),
	Entry("a typo in the container's key", nil, worker("Deployment").keys("appContainer: app"),
		"as podlease.io/app-container"),
	Entry("a lock alone", nil, orders("Deployment").keys("lock: NS/a"),
		`podlease.io/lock does nothing without podlease.io/inject: "true" or podlease.io/mode`,
		worker("Deployment").keys("lock: NS/a"), orders("Deployment").keys("lock: NS/a", "inject: 'true'"),
		orders("Deployment").keys("lock: NS/a", "inject: 'false'")),
	Entry("on-loss alone", nil, orders("Job").keys("on-loss: exec"), "podlease.io/on-loss does nothing without"),
	Entry("inject on the Deployment", nil, orders("Deployment").meta("annotations: {podlease.io/inject: 'true'}"),
		"podlease.io/inject has no effect in metadata.annotations, .* put it under spec.template.metadata.annotations",
		orders("Deployment").keys("inject: 'true'").meta("annotations: {podlease.io/inject: 'true'}"),
		orders("Deployment").meta("annotations: {podlease.io/inject: 'false'}")),
	Entry("an unknown key", nil, orders("Deployment").keys("inject: 'true'", "onloss: exec"),
		`annotation podlease.io/onloss is not known to podlease: did you mean podlease.io/on-loss\?`,
		orders("Deployment").keys("inject: 'true'"), orders("Deployment").keys("inject: 'false'", "onloss: exec")),
	Entry("an unknown label of the CronJob", nil, cronJob.meta("labels: {podlease.io/team: a}"),
		"metadata.labels: label podlease.io/team is not known",
		cronJob.template("{metadata: {labels: {podlease.io/role: standby}}}")),

	Entry("a guessed app", nil, worker("Deployment").containers(reloader, appContainer),
		`"reloader", is the app.* set podlease.io/app-container to one of reloader, app`,
		reloading.keys("app-container: app"),
		worker("Deployment").containers("name: kube-rbac-proxy, image: proxy", appContainer)),

	Entry("the mode cron with a chosen lock", nil, sharedCron,
		`the others skip theirs.* different jobs, use the mode "worker".* add podlease.io/run-id: schedule`,
		sharedCron.keys("mode: worker"), copiedCron, cronJob),

	Entry("a CronJob with a Deployment's name", []draft{worker("Deployment")}, cronJob,
		`Deployment orders has the same default lock.* podlease.io/lock: shop-\d+/orders; .* shop-\d+/orders-cronjob`,
		cronJob.keys("lock: NS/orders"), cronJob.keys("lock: NS/nightly", "run-id: schedule")),
	Entry("a StatefulSet with a CronJob's name", []draft{cronJob}, worker("StatefulSet"), "CronJob orders has the same"),
	Entry("a Job with a DaemonSet's name", []draft{worker("DaemonSet")}, worker("Job"), "DaemonSet orders has the same"),

	Entry("standbys with their own volumes", nil, worker("StatefulSet").spec(ownClaims),
		"volume/data: .* a claim that all Pods share",
		worker("StatefulSet").spec(ownClaims).keys("accept: volume/data"),
		worker("StatefulSet").spec(ownClaims).keys("mode: ask")),
	Entry("a preStop hook, even for one replica", nil, single.app(saves),
		"again in the same Pod.* add hook/preStop-each-term to podlease.io/accept.* accept hook/preStop,",
		worker("Deployment").app(saves).keys("accept: hook/preStop-each-term"),
		worker("DaemonSet").app("lifecycle: {postStart: {httpGet: {port: 80}}}"),
		worker("Deployment").app(saves).keys("accept: 'volume/data, hook/preStop'"),
		worker("Deployment").app("lifecycle: {preStop: {exec: {command: [/bin/bash, -ec, exec sleep 5]}}}")),

	Entry("an init container under a chosen lock", nil, copiedCron.pod(migrates),
		"init container charge runs without the lease.* add container/charge to podlease.io/accept",
		copiedCron.pod(migrates).keys("accept: container/charge"),
		copiedCron.pod("initContainers: [{name: charge, image: charge, restartPolicy: Always}]")),

	Entry("a Service that keeps addresses", []draft{localService("http")}, httpServer,
		"Service front has externalTrafficPolicy: Local.* readiness gating.* add service/front to podlease.io/accept",
		httpServer.keys("accept: service/front"),
		httpServer.keys("mode: worker", "readiness: active").spec("replicas: 1")),
	Entry("such a Service at the app's own number", []draft{localService("8080")}, httpServer, "Service front has"),
)

var _ = DescribeTable("An update is refused only for what it brings",
	func(ctx SpecContext, stored []draft, written draft, message string) {
		want := Succeed()
		if message != "" {
			want = refusal(message)
		}
		Expect(among(ctx, stored...).put(written)).To(want)
	},
	Entry("an undo to a revision without accept",
		[]draft{worker("Deployment").app(saves).keys("accept: hook/preStop")}, worker("Deployment").app(saves), ""),
	Entry("the mode, for an app with a hook",
		[]draft{orders("Deployment").app(saves)}, worker("Deployment").app(saves), "hook/preStop"),
	Entry("a second part", []draft{worker("Deployment").app(saves).keys("accept: hook/preStop")},
		worker("Deployment").app(saves).pod(migrates), "container/charge"),
	Entry("the first standby beside a volume",
		[]draft{worker("StatefulSet").spec(ownClaims).spec("replicas: 1").meta(restored)},
		worker("StatefulSet").spec(ownClaims), "volume/data"),
	Entry("podlease comes back after an outage",
		[]draft{worker("Deployment").app(saves).keys("inject: 'false'").spec("replicas: 1, " + recreates)},
		worker("Deployment").app(saves).spec("replicas: 1"), ""),
	Entry("a guess that finds the present app",
		[]draft{worker("Deployment")}, reloading.containers(appContainer, reloader), ""),
	Entry("a guess that finds another container",
		[]draft{reloading.keys("app-container: app")}, reloading, "app-container"),
	Entry("a guess that now decides about the command",
		[]draft{worker("Deployment").containers(appContainer, reloader).keys("mode: ask")},
		worker("Deployment").containers(appContainer, reloader), "app-container"),
	Entry("a change of a CronJob from before run-id", []draft{sharedCron.meta(restored)},
		sharedCron.app("args: [new]"), ""),
	Entry("a CronJob that chooses a lock", []draft{cronJob}, sharedCron, "run-id: schedule"),
	Entry("the mode cron for a job that took turns", []draft{sharedCron.keys("mode: worker")}, sharedCron,
		"run-id: schedule"),
	Entry("a way back that leaves keys behind",
		[]draft{worker("Deployment").keys("lock: NS/a", "ttl: 20s").spec("replicas: 0")},
		orders("Deployment").keys("lock: NS/a", "ttl: 20s").spec("replicas: 1"), ""),
	Entry("a priority alone", nil, orders("Deployment").keys("priority: '-1'"), "podlease.io/priority does nothing"),
	Entry("a priority for a sidecar in the manifest", nil,
		orders("Deployment").keys("priority: '-1'").pod("initContainers: [{name: podlease, image: sidecar}]"), ""),
	Entry("a second unknown key", []draft{worker("Deployment").keys("team: a").meta(restored)},
		worker("Deployment").keys("team: a", "onloss: exec"), "podlease.io/onloss is not known"),
	Entry("the mode beside a misspelled lock", []draft{orders("Deployment").keys("lokc: NS/a").meta(restored)},
		worker("Deployment").keys("lokc: NS/a"), "as podlease.io/lock"),
	Entry("a release after a restore", []draft{cronJob.meta(restored)}, sharedCron.meta(restored), "run-id: schedule"),
	Entry("a second restore", []draft{cronJob.meta(restored)}, sharedCron.meta(restoredAgain), ""),
	Entry("a CronJob with an init container that chooses a lock", []draft{cronJob.pod(migrates)},
		copiedCron.pod(migrates), "container/charge"),
	Entry("a workload whose namesake has chosen the lock", []draft{worker("StatefulSet").keys("lock: NS/orders")},
		worker("Deployment"), ""),
	Entry("a workload whose namesake has no sidecar", []draft{orders("StatefulSet")}, worker("Deployment"), ""),
	Entry("a server whose Service came later", []draft{httpServer, localService("http")},
		httpServer.spec("replicas: 3"), ""),
	Entry("a name that is no part", nil, worker("Deployment").keys("accept: preStop"), "such as hook/preStop"),

	Entry("the mode and a second replica", []draft{orders("Deployment").spec("replicas: 1")}, worker("Deployment"),
		"add the mode first, and more replicas in a second apply"),
	Entry("the same with Recreate", []draft{orders("Deployment").spec("replicas: 1")},
		worker("Deployment").spec(recreates), "would add an old Pod"),
	Entry("the same from 0 replicas", []draft{orders("Deployment").spec("replicas: 0")}, worker("Deployment"), ""),
	Entry("the same for a StatefulSet", []draft{orders("StatefulSet").spec("replicas: 1")}, worker("StatefulSet"), ""),
	Entry("the same below a partition", []draft{orders("StatefulSet").spec("replicas: 1")},
		worker("StatefulSet").spec("updateStrategy: {rollingUpdate: {partition: 2}}"), "would add an old Pod"),
	Entry("the mode for two replicas", []draft{orders("Deployment")}, worker("Deployment"), ""),
	Entry("a new lock and a replica", []draft{worker("Deployment")},
		worker("Deployment").keys("lock: NS/new").spec("replicas: 3"), ""),

	Entry("the mode with gating", []draft{orders("Deployment")}, gated(worker("Deployment")),
		"would never end.* without podlease.io/readiness, and add that in a second apply.* Recreate"),
	Entry("a new lock with gating", []draft{gated(worker("Deployment"))},
		gated(worker("Deployment")).keys("lock: NS/new"), "would never end"),
	Entry("gating for a Parallel StatefulSet", []draft{orders("StatefulSet").spec("podManagementPolicy: Parallel")},
		worker("StatefulSet").spec("podManagementPolicy: Parallel").keys("readiness: gate"), "would never end"),
	Entry("gating for a StatefulSet of one", []draft{orders("StatefulSet").spec("replicas: 1")},
		worker("StatefulSet").spec("replicas: 1").keys("readiness: gate"), ""),
	Entry("gating with Recreate", []draft{orders("Deployment")},
		worker("Deployment").keys("readiness: active").spec(recreates), ""),
	Entry("gating if all Pods may be unavailable", []draft{orders("Deployment")},
		gated(worker("Deployment")).spec("strategy: {rollingUpdate: {maxUnavailable: 2}}"), ""),
	Entry("gating after the mode", []draft{worker("Deployment")}, gated(worker("Deployment")), ""),
)

func gated(d draft) draft {
	return d.keys("readiness: active").spec("strategy: {rollingUpdate: {maxUnavailable: 1}}")
}

var _ = DescribeTable("The second step must wait for the end of the old Pod",
	func(ctx SpecContext, second draft, message string) {
		s := among(ctx, worker("Deployment").spec("replicas: 1"))
		old := plainPod()
		old.Labels = map[string]string{"app": "orders", appsv1.DefaultDeploymentUniqueLabelKey: "abc"}
		old.OwnerReferences = []metav1.OwnerReference{
			{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "orders-abc", UID: "1", Controller: new(true)},
		}
		old, err := create(ctx, s.namespace, old)
		Expect(err).NotTo(HaveOccurred())
		Expect(s.put(second)).To(refusal(message))

		old.Status.Phase = corev1.PodSucceeded
		Expect(objects.Status().Update(ctx, old)).To(Succeed())
		Expect(s.put(second)).To(Succeed())
	},
	Entry("a replica", worker("Deployment"), "would add an old Pod"),
	Entry("gating", worker("Deployment").spec("replicas: 1").keys("readiness: active"), "would never end"),
)

var _ = It("An accepted part gets no note, and one answer names each refused part", func(ctx SpecContext) {
	s, set := among(ctx), worker("StatefulSet").spec(ownClaims).app(saves).pod(migrates)
	Expect(s.put(set)).To(refusalOf("container/charge,hook/preStop-each-term,volume/data", "container/charge: "))
	Expect(s.put(set.keys("accept: 'container/charge,hook/preStop,volume/data'"))).To(Succeed())
	Expect(s.warnings.String()).To(BeEmpty())
})

var _ = DescribeTable("A stored key without effect gets one warning", func(ctx SpecContext, d draft, key string) {
	Expect(strings.Count(among(ctx, d.meta(restored)).warnings.String(), "podlease.io/"+key+" ")).To(Equal(1))
},
	Entry("a setting", orders("Deployment").keys("ttl: 20s"), "ttl"),
	Entry("a setting of the Deployment", orders("Deployment").meta("annotations: {podlease.io/ttl: 20s}"), "ttl"),
	Entry("an unknown key", worker("Deployment").keys("team: a"), "team"),
)
