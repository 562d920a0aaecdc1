package gitops_test

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"

	jsonpatch "github.com/evanphx/json-patch/v5"

	"github.com/podlease/podlease/internal/cli/adopt"
	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// relay is a worker whose chart fixes one replica, and has no value for the strategy.
type relay struct {
	repository
	worker
	app application
	// added has the values of adopt's steps so far, as JSON.
	added []byte
}

const relayWorkload, ownValues = "deployment/relay", "own.yaml"

func startRelay(ctx context.Context) *relay {
	GinkgoHelper()
	r := &relay{repository: newRepository(ctx), worker: newWorker(), added: []byte("{}")}
	r.app = application{
		Name: "relay", Repository: r.url(), Path: "relay", Namespace: shop,
		Values: map[string]string{"image": "localhost/busybox:local"}, ValueFiles: []string{ownValues, adopt.ValuesFile},
	}
	apply(ctx, shop, fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: relay}, spec: {
  claimRef: {namespace: %s, name: data}, accessModes: [ReadWriteMany],
  capacity: {storage: 1Gi}, hostPath: {path: %s}}}`,
		shop, r.Journal.Dir))
	r.copy("relay", "../sidebyside/testdata/charts/relay")
	r.write("relay/"+ownValues, "version: 1")
	r.write("relay/"+adopt.ValuesFile, "{}")
	apply(ctx, "argocd", r.app.manifest())
	r.sync(ctx)
	return r
}

// sync commits the files. It turns the automated sync on only when Argo CD has seen the commit.
func (r *relay) sync(ctx context.Context) {
	GinkgoHelper()
	r.push(ctx)
	r.app.eventually(ctx, "{.status.sync.revision}").
		Should(Equal(run(ctx, "git", "-C", string(r.repository), "rev-parse", "HEAD")))
	apply(ctx, "argocd", r.app.manifest())
	r.app.settles(ctx, r.repository)
}

func (r *relay) patchApplication(ctx context.Context, patch string) {
	GinkgoHelper()
	kubectl(ctx, "patch", "application/relay", "--namespace=argocd", "--type=merge", "--patch", patch)
}

// follow does the steps of adopt with the two changes that the documentation names.
func (r *relay) follow(ctx context.Context, steps []adopt.Step) {
	GinkgoHelper()
	for _, step := range steps {
		By(step.Text)
		if step.Values != nil {
			values, err := json.Marshal(step.Values)
			Expect(err).NotTo(HaveOccurred())
			r.added, err = jsonpatch.MergePatch(r.added, values)
			Expect(err).NotTo(HaveOccurred())
		}
		r.write("relay/"+adopt.ValuesFile, string(r.added))
		for _, command := range step.Commands {
			if strings.HasSuffix(command, "--replicas=0") {
				r.patchApplication(ctx, "spec: {syncPolicy: {automated: null}}")
			}
			if strings.Contains(command, "--dry-run") { // Argo CD makes no release
				continue
			}
			if strings.HasPrefix(command, "helm upgrade") {
				r.sync(ctx)
				continue
			}
			run(ctx, "env", "--chdir="+filepath.Join(string(r.repository), "relay"),
				"CHART=.", "VERSION=", "VALUES="+ownValues, "sh", "-c", command)
		}
	}
}

// hasPods waits until the workload has this number of Pods and no others, and returns their names.
func (r *relay) hasPods(ctx context.Context, count int) (names []string) {
	GinkgoHelper()
	Expect(get(ctx, shop, relayWorkload, "{.spec.replicas}")).To(Equal(fmt.Sprint(count)))
	rolledOut(ctx, shop, relayWorkload)
	Eventually(ctx, func() []string {
		names = strings.Fields(get(ctx, shop, "pods", "{.items[*].metadata.name}"))
		return names
	}).Should(HaveLen(count))
	return names
}

var _ = Describe("A chart that fixes one replica", Label("standbys"), Ordered, ContinueOnFailure, func() {
	var r *relay
	var plan adopt.Plan

	BeforeAll(func(ctx context.Context) {
		newCluster(ctx)
		run(ctx, helmArgs(chart)...)
		r = startRelay(ctx)
	})

	AfterEach(func(ctx context.Context) {
		r.works(ctx)
		Expect(journal.Overlaps(r.notes())).To(BeEmpty())
	})

	It("gets a standby by the steps of adopt, and is synced", func(ctx context.Context) {
		r.patchApplication(ctx, documented("platforms.md", "A chart that fixes one replica")[0])
		printed := run(ctx, "podlease", "adopt", relayWorkload, "--namespace", shop, "--output=json", "--stop-signal=TERM")
		Expect(json.Unmarshal([]byte(printed), &plan)).To(Succeed())
		r.follow(ctx, plan.Steps)
		r.hasPods(ctx, 2)
		Consistently(ctx, get).WithArguments("argocd", "application/relay", stateOfApplication).WithTimeout(3 * ttl).
			Should(Equal("Synced Healthy Succeeded"))
	})

	It("keeps both Pods in a self-heal", func(ctx context.Context) {
		before := r.hasPods(ctx, 2)
		kubectl(ctx, "label", relayWorkload, "--namespace", shop, "--overwrite", "app.kubernetes.io/managed-by=kubectl")
		eventuallyGet(ctx, shop, relayWorkload, `{.metadata.labels.app\.kubernetes\.io/managed-by}`).Should(Equal("Helm"))
		r.app.settles(ctx, r.repository)
		Expect(r.hasPods(ctx, 2)).To(Equal(before))
	})

	It("keeps its standby in an upgrade, and in its revert with server-side apply", func(ctx context.Context) {
		for _, version := range []string{"2", "1"} {
			r.write("relay/"+ownValues, "version: "+version)
			r.sync(ctx)
			r.hasPods(ctx, 2)
			Expect(get(ctx, shop, "pods", "{..labels.version}")).To(Equal(version + " " + version))
			r.app.ServerSideApply = true
			apply(ctx, "argocd", r.app.manifest())
		}
	})

	// A client-side apply finds the count of Git in the cluster, so it sends nothing that the webhook could raise.
	It("gets its standby back after kubectl scale, by a self-heal with server-side apply", func(ctx context.Context) {
		kubectl(ctx, "scale", relayWorkload, "--namespace", shop, "--replicas=1")
		eventuallyGet(ctx, shop, relayWorkload, "{.spec.replicas}").Should(Equal("2"))
		r.app.settles(ctx, r.repository)
	})

	It("returns to one Pod without podlease", func(ctx context.Context) {
		r.added = []byte("{}")
		r.follow(ctx, plan.WayBack)
		Expect(r.works(ctx)).To(BeEquivalentTo(r.hasPods(ctx, 1)[0]+"/"), "the only Pod works without a fencing token")
	})
})
