package gitops_test

import (
	"context"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A parent chart under Argo CD", Label("parent"), func() {
	var (
		r      repository
		w      worker
		parent application
	)

	BeforeEach(func(ctx context.Context) {
		newCluster(ctx)
		r, w = newRepository(ctx), newWorker()
		parent = application{
			Name: "podlease", Repository: r.url(), Path: "parent", Namespace: system, Values: quickValues("podlease."),
		}
		r.copy("parent", root+"/test/apiserver/chart/testdata/parent")
		r.copy("parent/charts/podlease", chart)
	})

	sync := func(ctx context.Context) {
		GinkgoHelper()
		r.write("parent/templates/app.yaml", w.manifests())
		r.push(ctx)
		apply(ctx, "argocd", parent.manifest())
		parent.settles(ctx, r)
	}

	It("starts a workload in an early wave, and guards it after podlease is turned off", func(ctx context.Context) {
		w.Wave = -99
		sync(ctx)
		before := w.works(ctx)

		r.write("parent/values.yaml", "podlease: {enabled: false}")
		sync(ctx)
		Expect(get(ctx, system, "mutatingwebhookconfiguration/podlease", "{.kind}")).To(BeEmpty())
		Expect(get(ctx, system, "poddisruptionbudgets", "{.items[*].metadata.name}")).To(Equal("podlease-redis-default"))
		w.staysIn(ctx, before)
		next := w.handsOver(ctx, system)
		deleteStandbys(ctx, system, next)
		w.staysIn(ctx, next)
		refusals(ctx, system).Should(ContainSubstring("install podlease again"))
	})

	It("creates an object that the controller needs before it waits for the controller", func(ctx context.Context) {
		r.write("parent/templates/account.yaml", "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: ours}")
		parent.Values["podlease.serviceAccount.create"], parent.Values["podlease.serviceAccount.name"] = "false", "ours"
		sync(ctx)
		w.staysIn(ctx, w.works(ctx))
	})
})
