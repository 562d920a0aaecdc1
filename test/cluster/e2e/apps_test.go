package e2e_test

import (
	"context"
	"slices"

	. "github.com/onsi/ginkgo/v2"
)

// podleaseTool is the path of the program podlease while the stories run.
var podleaseTool string

var _ = Describe("A real app", Label("apps"), ownCluster, Ordered, ContinueOnFailure, func() {
	BeforeAll(func(ctx context.Context) {
		cluster.skipUnlessOwn()
		podleaseTool = buildTool(ctx)
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(uninstall)
		install(ctx, "sidecar.quarantine=11s", "quorumDefaults.deploy.minReadySeconds=11")
		cluster.run(ctx, "image", "localhost/podlease-examples:dev", command(ctx, "../../../hack/examples-root"))
		etcd := GinkgoT().TempDir()
		command(ctx, "sh", "-c", `chmod 755 "$0" && cp "$(command -v etcd)" "$0"`, etcd)
		cluster.run(ctx, "image", etcdImage, etcd)
		rolledOut(ctx, controller)
		redisReady(ctx)
	}, NodeTimeout(5*timeout))

	Describe("beside others", func() {
		together(slices.Concat(changeStories, exampleStories, healthStories, []story{fuseStory})...)
	})
	Describe("alone", func() { together(drainStory) }) // a cordoned node would move the roles of other apps
	Describe("behind the forwarder", Label("forward"), func() {
		Describe("beside others", func() { inTurns(forwardersAtOnce, forwardStories) })
		Describe("alone", func() { together(outageStory) })
	})
})

const (
	nginxManifest = "testdata/nginx.yaml"
	etcdImage     = "localhost/etcd:dev"

	// These are patches for app.apply.
	oneReplica = "replicas: 1"
	underExec  = "template: {metadata: {annotations: {podlease.io/on-loss: exec}}}"
)

// container returns a patch that sets fields of the app's container.
func container(fields string) string {
	return "template: {spec: {containers: [{name: app, " + fields + "}]}}"
}

// startNginx deploys nginx with patches, starts its client, and returns the Pod that answers.
func (a *app) startNginx(patches ...string) string {
	a.apply(nginxManifest, patches...)
	a.rolledOut()
	a.visit("/")
	return a.server()
}
