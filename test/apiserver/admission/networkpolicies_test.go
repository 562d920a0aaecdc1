package admission_test

import (
	"sigs.k8s.io/controller-runtime/pkg/client"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func networkPolicy(spec string) draft {
	return draft{}.with(`{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {namespace: NS, name: orders},
		spec: {podSelector: {}}}`).spec(spec)
}

var onlyTheApp = networkPolicy("ingress: [{ports: [{port: 8080}]}]")

var _ = Describe("A server behind a NetworkPolicy", func() {
	const peers = "open port 29442 for ingress from the Deployment's own Pods"
	byName := front("", "ports: [{port: 80, targetPort: http}]")

	It("is refused until the policy opens the ports that the refusal names", func(ctx SpecContext) {
		s := among(ctx, byName, onlyTheApp)
		Expect(s.put(httpServer)).To(
			And(refusal("open port 28442 for ingress from the clients of port 8080"), refusal(peers)))

		Expect(s.put(networkPolicy("ingress: [{ports: [{port: 28442}]}, " +
			"{from: [{podSelector: {}}], ports: [{port: 29442}]}]"))).To(Succeed())
		Expect(s.put(httpServer)).To(Succeed())
	})

	It("gets only a warning in a dry run, and from Flux, which writes the policy last", func(ctx SpecContext) {
		s := among(ctx, byName, onlyTheApp)
		dry := s
		dry.client = client.NewDryRunClient(s.client)
		Expect(dry.put(httpServer)).To(Succeed())
		Expect(s.warnings.String()).To(MatchRegexp("would refuse the real write, unless a NetworkPolicy.*" + peers))

		Expect(s.put(httpServer.meta("labels: {kustomize.toolkit.fluxcd.io/name: apps}"))).To(Succeed())
		Expect(s.warnings.String()).To(ContainSubstring(peers))
	})

	It("can be updated once it is stored, but gets no first standby", func(ctx SpecContext) {
		one := httpServer.spec("replicas: 1")
		s := among(ctx, byName, one, onlyTheApp)
		Expect(s.put(one.annotations("version: '2'"))).To(Succeed())
		Expect(s.put(one.spec("replicas: 2"))).To(refusal(peers))
	})

	It("passes with accept, and where the policies admit no client anyway", func(ctx SpecContext) {
		s := among(ctx, byName, onlyTheApp)
		Expect(s.put(httpServer.keys("accept: service/networking.k8s.io"))).To(Succeed())
		Expect(s.warnings.String()).NotTo(ContainSubstring("no NetworkPolicy"))

		Expect(among(ctx, byName, networkPolicy("policyTypes: [Ingress, Egress]")).put(httpServer)).To(Succeed())
	})
})
