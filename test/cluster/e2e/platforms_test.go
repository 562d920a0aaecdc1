package e2e_test

import (
	"context"
	"runtime"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	meshImage    = "localhost/mesh:dev"
	mirrorImage  = "localhost/mirror:dev"
	forwardsHTTP = "template: {metadata: {annotations: {podlease.io/forward: http}}}"
	// longLease is a patch with which a client can tell a release from an expiry, even on a busy
	// machine. An expiry then costs more than releaseCost.
	longLease = "template: {metadata: {annotations: " +
		"{podlease.io/ttl: 30s, podlease.io/renew-interval: 2s, podlease.io/stop-budget: 2s}}}"
	releaseCost = int(25 * time.Second / visitInterval)
)

var _ = Describe("On other platforms,", Label("platforms"), ownCluster, Ordered, ContinueOnFailure, func() {
	BeforeAll(func(ctx context.Context) {
		cluster.skipUnlessOwn()
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(uninstall)
		DeferCleanup(func(ctx context.Context) {
			kubectl(ctx, "delete", "mutatingwebhookconfigurations,validatingwebhookconfigurations", "--selector=stand-in")
		})
		installWithArbitraryUser(ctx)
		podleaseTool = buildTool(ctx)
		loadStandIns(ctx)
		rolledOut(ctx, controller)
		redisReady(ctx)
	}, NodeTimeout(5*timeout))

	It("the chart passes helm test with an arbitrary user ID", func(ctx context.Context) {
		Expect(helm(ctx, "test", "podlease", "--timeout=2m")).To(MatchRegexp(`Phase: +Succeeded`))
	}, SpecTimeout(2*timeout))

	Describe("an app", func() { together(platformStories...) })
})

func installWithArbitraryUser(ctx context.Context) {
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	DeferCleanup(stop)
	release := &app{Gomega: NewGomega(Fail), ctx: serving, namespace: system, dir: GinkgoT().TempDir()}
	release.SetDefaultEventuallyTimeout(timeout)
	kubectl(ctx, "create", "namespace", system)
	release.requireUser(1000670000)
	install(ctx, "userIDs=platform")
}

func loadStandIns(ctx context.Context) {
	cluster.run(ctx, "image", "localhost/podlease-examples:dev", command(ctx, "../../../hack/examples-root"))
	mesh, mirror, programs := GinkgoT().TempDir(), GinkgoT().TempDir()+"/root", "../../../build/"+runtime.GOARCH
	command(ctx, "../mesh/root", mesh)
	cluster.run(ctx, "image", meshImage, mesh)
	command(ctx, "install", "-D", "-t", mirror, programs+"/podlease-sidecar", programs+"/podlease-exec")
	cluster.run(ctx, "image", mirrorImage, mirror)
}

var platformStories = []story{
	{"mesh-ordinary", "hands over in a strict mesh whose proxy is an ordinary container", func(a *app) {
		a.joinMesh(standInMesh{name: "istio", strict: true})
		a.handsOver(a.startMeshed(container(onPodAddress)))
		a.expectStrict()
	}},
	{"mesh-native", "hands over in a strict mesh whose proxy is a native sidecar", func(a *app) {
		a.joinMesh(standInMesh{name: "istio", native: true, strict: true})
		a.Expect(a.deletionCost(a.startMeshed())).To(BeNumerically("<", releaseCost))
		a.expectStrict()
		advice, _ := a.try(podleaseTool, "doctor") // exits with 1, because the mesh refuses the tool
		a.Expect(advice).To(ContainSubstring(excludedPorts))
	}},
	{"mesh-excluded", "follows the tool in a strict mesh that excludes the sidecar's port", func(a *app) {
		a.joinMesh(standInMesh{name: "istio", native: true, strict: true})
		a.handsOver(a.startMeshed("template: {metadata: {annotations: {" + excludedPorts + ": '8484'}}}"))
	}},
	{"mesh-exec", "hands over and rolls out in a strict mesh under on-loss: exec", func(a *app) {
		a.joinMesh(standInMesh{name: "istio", strict: true})
		a.handsOver(a.startMeshed(underExec))
		a.Expect(a.cost("rollout", a.restart)).To(BeNumerically("<", releaseCost))
	}},
	{"mesh-unknown", "fails over in an unknown mesh whose proxy ends before the release", func(a *app) {
		a.joinMesh(standInMesh{name: "other"})
		a.Expect(a.deletionCost(a.startMeshed())).To(BeNumerically("<", 2*releaseCost))
	}},
	{"mesh-last", "keeps the probes that a later webhook rewrites for its strict mesh", func(a *app) {
		a.joinMesh(standInMesh{name: "zone", native: true, strict: true})
		a.Expect(a.deletionCost(a.startMeshed())).To(BeNumerically("<", releaseCost))
		a.expectStrict()
	}},
	{"mesh-forward", "gets the connections of all Pods through the forwarder in a permissive mesh", func(a *app) {
		a.joinMesh(standInMesh{name: "istio", native: true})
		a.startMeshed(forwardsHTTP)
		a.kubectl("set", "selector", "service/nginx", "app=nginx")
		a.handsOver(a.server())
	}},
	{"mirror", "runs the images that a later webhook takes from a mirror", func(a *app) {
		a.requireMirror()
		a.handsOver(a.startNginx(longLease, underExec))
	}},
	{"arbitrary-user", "hands over with an arbitrary user ID", func(a *app) {
		a.requireUser(1000680000)
		a.handsOver(a.startNginx(longLease, underExec, forwardsHTTP,
			"template: {spec: {securityContext: {runAsUser: null}}}"))
	}},
}

func (a *app) joinMesh(m standInMesh) { a.register(webhook{name: m.name, change: m.inject}) }

// startMeshed is startNginx with a long lease, and with a client that a strict proxy accepts.
func (a *app) startMeshed(patches ...string) string {
	a.apply(nginxManifest, append(patches, longLease)...)
	a.rolledOut()
	a.visit("/meshed")
	return a.server()
}

// expectStrict expects that the mesh still protects the app from other clients.
func (a *app) expectStrict() {
	a.Expect(newServiceClient(a.visitor.url + "-not").probe(a.ctx).Err).To(HaveOccurred())
}

func (a *app) deletionCost(active string) int {
	return a.cost("deletion", func() {
		a.kubectl("delete", "pod", active)
		a.server(active)
	})
}

// handsOver expects that the role moves with the tool, and at a deletion before the lease expires.
func (a *app) handsOver(active string) {
	a.Expect(a.run(podleaseTool, "status", "nginx")).
		To(And(ContainSubstring("held by "+a.namespace+"/"+active), Not(ContainSubstring("no reply"))))
	a.Expect(a.deletionCost(active)).To(BeNumerically("<", releaseCost))
	a.rolledOut()
	active = a.server()
	a.run(podleaseTool, "step-down", "nginx")
	a.server(active)
}
