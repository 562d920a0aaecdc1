package admission_test

import (
	"fmt"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/testkit/markdown"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const mountsData = "volumeMounts: [{name: data, mountPath: /data}]"

func withVolume(d draft, source string) draft {
	return d.app(mountsData).pod("volumes: [{name: data, " + source + "}]")
}

func front(metadata, spec string) draft {
	return draft{}.with(`{apiVersion: v1, kind: Service, metadata: {namespace: NS, name: front},
		spec: {selector: {app: orders}, ports: [{port: 80, targetPort: 8080}]}}`).meta(metadata).spec(spec)
}

var (
	single    = worker("Deployment").spec("replicas: 1, " + recreates)
	scrapes   = "prometheus.io/scrape: 'true'"
	roleFront = front("", "selector: {podlease.io/role: active}")
)

// refusalOf matches the refusal of a part, with its effect, the line to add, and the way back.
func refusalOf(name, effect string) OmegaMatcher {
	return And(refusal(effect), MatchError(And(ContainSubstring("\n  podlease.io/accept: "+name+"\n"),
		MatchRegexp(`podlease does not fit this workload: .*"Go back"`))))
}

var _ = DescribeTable("A part needs accept whatever the replicas are",
	func(ctx SpecContext, wrong draft, name, effect string, beside ...draft) {
		s := among(ctx, beside...)
		for _, replicas := range []string{"0", "1", "2"} {
			Expect(s.put(wrong.spec("replicas: " + replicas))).To(refusalOf(name, effect))
		}

		By("a stored workload can be changed, but gets no first standby")
		one := wrong.spec("replicas: 1")
		Expect(s.put(one.meta(restored))).To(Succeed())
		Expect(s.put(one.annotations("version: '2'"))).To(Succeed())
		Expect(s.warnings.String()).To(MatchRegexp(effect + ".* add " + name + " to podlease.io/accept.* does not fit"))
		Expect(s.put(wrong.spec("replicas: 2"))).To(refusalOf(name, effect))
		Expect(s.put(one.keys("standbys: '1'"))).To(refusalOf(name, effect))

		Expect(s.put(wrong.spec("replicas: 2").keys("accept: " + name))).To(Succeed())
		Expect(s.warnings.String()).NotTo(MatchRegexp(effect))
	},
	Entry("an init container", single.pod(migrates), "container/charge", "each new Pod runs this init container"),
	Entry("a second container beside kubectl's default",
		single.containers(appContainer, reloader).annotations("kubectl.kubernetes.io/default-container: app"),
		"container/reloader", "also runs in each standby"),
	Entry("an emptyDir", withVolume(single, "emptyDir: {}"), "volume/data", "without the files in /data"),
	Entry("a hostPath", withVolume(single, "hostPath: {path: /srv}"), "volume/data", "that machine's /srv"),
	Entry("an ephemeral claim", withVolume(single,
		"ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}}}}"),
		"volume/data", "each Pod has its own volume"),
	Entry("volumeClaimTemplates", worker("StatefulSet").spec(ownClaims), "volume/data", "each Pod has its own volume"),
	Entry("a directory for each Pod", withVolume(single, "persistentVolumeClaim: {claimName: a}").app(
		"env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}], "+
			"volumeMounts: [{name: data, mountPath: /data, subPathExpr: $(POD)}]"), "volume/data", "its own directory"),
	Entry("a UDP port without a Service", single.app("ports: [{containerPort: 8125, protocol: UDP}]"),
		"service/udp.8125", "a later Service sends to the UDP port 8125"),
	Entry("a fixed address", single.annotations("cni.projectcalico.org/ipAddrs: a"), "address/ipAddrs",
		"the active Pod's address"),

	Entry("a worker's Service", single, "service/front", "the clients that Service front sends", front("", "")),
	Entry("a Service at the port that Prometheus scrapes too", single.annotations("prometheus.io/port: '8080'"),
		"service/front", "the clients that Service front sends", front("", "")),
	Entry("a Service that lists unready Pods", single.keys("readiness: active"), "service/front",
		"the clients that Service front sends", front("", "publishNotReadyAddresses: true")),
	Entry("a server's UDP port", httpServer, "service/front", "the clients that Service front sends",
		front("", "ports: [{name: a, port: 80, targetPort: http}, {name: b, port: 8080, protocol: UDP}]")),
	Entry("a number at which no standby's forwarder listens",
		httpServer.app("ports: [{name: http, containerPort: 8080}], livenessProbe: {httpGet: {host: a, port: 8080}}"),
		"service/front", "Service front bypasses the forwarder", front("", "")),
	Entry("a Service's scrapes", httpServer, "service/front", "sums count them twice",
		front("annotations: {"+scrapes+"}", "")),
	Entry("the Pod's scrapes", httpServer.annotations(scrapes), "service/prometheus.io", "sums count them twice"),
)

var _ = DescribeTable("These need no accept",
	func(ctx SpecContext, written draft, beside ...draft) {
		Expect(among(ctx, beside...).put(written)).To(Succeed())
	},
	Entry("a Job's parts", withVolume(worker("Job"), "emptyDir: {}").pod(migrates)),
	Entry("the parts of an app that asks", worker("Deployment").pod(migrates).keys("mode: ask"), front("", "")),
	Entry("a known proxy, and scratch space", worker("Deployment").pod("volumes: [{name: tmp, emptyDir: {}}]").
		containers(appContainer+", volumeMounts: [{name: tmp, mountPath: /tmp}]", "name: istio-proxy, image: proxy")),
	Entry("a device, a host port, and a claim that may not mount",
		withVolume(worker("Deployment"), "persistentVolumeClaim: {claimName: a}").
			app("resources: {limits: {example.com/gpu: 1}}, ports: [{containerPort: 53, hostPort: 53}]")),
	Entry("a Service that selects the role", worker("Deployment"), roleFront),
	Entry("a Service for metrics", worker("Deployment"), front("", "ports: [{name: metrics, port: 9090}]")),
	Entry("a Service of gated Pods", gated(worker("Deployment")), front("", "")),
)

var _ = It("One refusal names each of many parts, and its line keeps the accepted ones", func(ctx SpecContext) {
	var containers, names []string
	for name := range strings.SplitSeq("abcdefghijkl", "") {
		containers = append(containers, fmt.Sprintf("{name: %s, image: a}", name))
		names = append(names, "container/"+name)
	}
	many := withVolume(single, "emptyDir: {}").pod("initContainers: [" + strings.Join(containers, ", ") + "]")
	line := "volume/data," + strings.Join(names, ",") + ",service/front"

	s := among(ctx, front("", ""))
	err := s.put(many.keys("accept: volume/data"))
	Expect(err).To(refusalOf(line, "container/a: "))
	Expect(strings.Count(err.Error(), "each new Pod runs this init container")).To(Equal(len(names)))
	Expect(s.put(many.keys("accept: '" + line + "'"))).To(Succeed())
})

var _ = It("The mode for running Pods is refused for a part, but not for a Service", func(ctx SpecContext) {
	plain := orders("StatefulSet").spec("replicas: 1")
	Expect(among(ctx, plain.spec(ownClaims)).put(plain.spec(ownClaims).keys("mode: worker"))).
		To(refusalOf("volume/data", "its own volume"))

	s := among(ctx, front("", ""), plain)
	Expect(s.put(worker("StatefulSet"))).To(refusalOf("service/front", "Service front sends"))
	Expect(s.put(plain.keys("mode: worker"))).To(Succeed())
	Expect(s.warnings.String()).To(ContainSubstring("add podlease.io/role: active to the Service's selector"))
	Expect(s.put(roleFront)).To(Succeed())
	Expect(s.put(worker("StatefulSet"))).To(Succeed())
})

var _ = DescribeTable("A dry run only warns of what a Service can cure",
	func(ctx SpecContext, written draft, problem string, warns bool, beside ...draft) {
		s := among(ctx, beside...)
		Expect(s.put(written)).To(refusal(problem))

		s.client = client.NewDryRunClient(s.client)
		if !warns {
			Expect(s.put(written)).To(refusal(problem))
			return
		}
		Expect(s.put(written)).To(Succeed())
		Expect(s.warnings.String()).To(MatchRegexp("would refuse the real write.*" + problem + ".*podlease.io/accept"))
	},
	Entry("a selector", single, "Service front sends", true, front("", "")),
	Entry("a missing Service", single.app("ports: [{containerPort: 53, protocol: UDP}]"), "UDP port 53", true),
	Entry("a traffic policy", httpServer, "externalTrafficPolicy: Local", true, localService("http")),
	Entry("not the Pod's scrapes", httpServer.annotations(scrapes), "sums count them twice", false),
	Entry("not an init container", single.pod(migrates), "container/charge", false),
)

var _ = It("The end of readiness gating brings a Service", func(ctx SpecContext) {
	Expect(among(ctx, front("", ""), gated(worker("Deployment"))).put(worker("Deployment"))).
		To(refusalOf("service/front", "Service front sends"))
})

// follow runs the writes of a block of the manual. Each rollout finishes at once.
func (s singleton) follow(code string, applied draft) {
	GinkgoHelper()
	for command := range strings.SplitSeq(code, "&&") {
		command, patch, quoted := strings.Cut(command, "'")
		switch words := strings.Fields(command); {
		case len(words) < 2 || words[0] != "kubectl":
		case words[1] == "apply":
			Expect(s.put(applied)).To(Succeed())
		case words[1] == "patch" && quoted:
			s.run("kubectl", append(words[1:], strings.TrimRight(patch, "' \n"))...)
		case words[1] == "scale":
			s.run("kubectl", words[1:]...)
		}
		s.finishRollout()
	}
}

var _ = DescribeTable("The manual's steps work for stored parts that are not accepted",
	func(ctx SpecContext, workload draft) {
		workload = withVolume(workload, "emptyDir: {}").pod(migrates)
		s := among(ctx, front("", ""), roleFront.meta("name: orders"), onlyTheApp, workload.meta(restored))
		Expect(s.put(workload)).To(Succeed())
		strategy := s.run("kubectl", "get", "deployment/orders", "--output=jsonpath={.spec.strategy}")
		follow := func(page, heading string, blocks ...int) {
			GinkgoHelper()
			code, err := markdown.ReadCode("../../../docs/"+page, heading, "sh")
			Expect(err).NotTo(HaveOccurred())
			for _, n := range blocks {
				s.follow(strings.ReplaceAll(code[n], "STRATEGY", strategy), workload.annotations("version: '2'"))
			}
		}

		follow("how-to/migrate.md", "With a new version", 0)
		Expect(s.replicas()).To(BeEquivalentTo(2))
		follow("runbook.md", "Take podlease out", 0, 1)
		Expect(s.replicas()).To(BeEquivalentTo(1))
		for block := range 5 {
			follow("runbook.md", "Bring podlease back", block)
			if s.replicas() > 1 {
				Expect(s.run("kubectl", "get", "service/orders", "--output=jsonpath={.spec.selector}")).
					To(ContainSubstring("podlease.io/role"), "clients reach a standby after block %d", block)
			}
		}
		Expect(s.replicas()).To(BeEquivalentTo(2))
	},
	Entry("with two replicas", worker("Deployment")),
	Entry("with standbys", worker("Deployment").spec("replicas: 1").keys("standbys: '1'")),
	Entry("with readiness gating", gated(worker("Deployment"))),
	Entry("with a server whose peer port is closed", worker("Deployment").keys("mode: server", "forward: tcp-8080")),
)
