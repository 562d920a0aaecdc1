package e2e_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const redisPods = "app.kubernetes.io/component=redis-default"

var _ = Describe("The Redis Pods keep terms and grant leases", Label("redis-changes"), ownCluster, Ordered,
	ContinueOnFailure, func() {
		steady, moving := workload{"changes", "steady"}, workload{"changes", "moving"}

		BeforeAll(func(ctx context.Context) {
			cluster.skipUnlessOwn()
			uninstall(ctx) // if an earlier run was interrupted
			DeferCleanup(uninstall)
			newNamespace(ctx, steady.namespace)
			install(ctx)
			rolledOut(ctx, controller)
			steady.deploy(ctx, 1, "inject", "true")
			moving.deploy(ctx, 3, "inject", "true")
			for _, w := range []workload{steady, moving} {
				w.serve(ctx)
				w.waitReply(ctx, true)
			}
		}, NodeTimeout(2*timeout))

		DescribeTable("while all are replaced", func(ctx context.Context, replace func(context.Context)) {
			ids := func() []string { return fieldOfRedisPods(ctx, "metadata.uid") }
			redisReady(ctx)
			before, v := ids(), steady.watch(ctx)
			run := v.active(ctx)
			longest := moving.handOverDuring(ctx, replace)
			report("longest hand-over", "%v", longest.Round(time.Millisecond))
			report("starts of the Redis Pods", "%v", fieldOfRedisPods(ctx, "status.startTime"))
			Expect(longest).To(BeNumerically("<", ttl))
			Expect(ids()).To(HaveEach(Not(BeElementOf(before))))
			v.expectSameTerm(run)
		},
			Entry("by helm upgrade", upgradeRedis, SpecTimeout(3*timeout)),
			Entry("by one drain after the other", drainRedis, SpecTimeout(3*timeout)),
			Entry("by the steps that turn persistence on", persistRedis, SpecTimeout(3*timeout)),
		)
	})

func fieldOfRedisPods(ctx context.Context, path string) []string {
	GinkgoHelper()
	return strings.Fields(kubectl(ctx, "get", "pods", "--namespace", system, "--selector", redisPods,
		"--output=jsonpath={.items[*]."+path+"}"))
}

// handOverDuring requests hand-overs until a change is complete, and returns the longest.
func (w workload) handOverDuring(ctx context.Context, change func(context.Context)) (longest time.Duration) {
	GinkgoHelper()
	v, done := w.watch(ctx), make(chan struct{})
	go func() {
		defer close(done)
		defer GinkgoRecover()
		change(ctx)
	}()
	for {
		select {
		case <-done:
			v.expectExclusion()
			return longest
		case <-time.After(ttl / 2):
		}
		run := v.active(ctx)
		w.kubectl(ctx, "annotate", "pod", run.Candidate, "--overwrite",
			fmt.Sprintf("podlease.io/step-down=%d", boottime.Now()))
		next := v.nextTerm(ctx, run)
		longest = max(longest, next.First.Received-v.termEnd(run).Last.Received)
	}
}

func upgradeRedis(ctx context.Context) {
	install(ctx, "quorumDefaults.deploy.podAnnotations.changed=once")
	rolledOut(ctx, redisNodes)
}

func drainRedis(ctx context.Context) {
	for _, pod := range fieldOfRedisPods(ctx, "metadata.name") {
		node := kubectl(ctx, "get", "pod", pod, "--namespace", system, "--output=jsonpath={.spec.nodeName}")
		DeferCleanup(func(ctx context.Context) { kubectl(ctx, "uncordon", node) })
		kubectl(ctx, "drain", node, "--pod-selector=statefulset.kubernetes.io/pod-name="+pod, "--delete-emptydir-data")
		kubectl(ctx, "uncordon", node)
	}
	redisReady(ctx)
}

func persistRedis(ctx context.Context) {
	var dirs []string
	for range 3 {
		dirs = append(dirs, newVolume(ctx))
	}
	follow(ctx, "docs/redis.md", "Turn persistence on")
	for _, dir := range dirs {
		Expect(dir + "/appendonlydir").To(BeADirectory())
	}
}

// newVolume creates a PersistentVolume, and returns its folder. All nodes share this machine's disk.
func newVolume(ctx context.Context) string {
	GinkgoHelper()
	dir := GinkgoT().TempDir()
	Expect(os.Chown(dir, 999, 999)).To(Succeed()) // fsGroup does not apply to a hostPath
	volume, err := client.CoreV1().PersistentVolumes().Create(ctx, &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "redis-"},
		Spec: corev1.PersistentVolumeSpec{
			Capacity:               corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			AccessModes:            []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			PersistentVolumeSource: corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: dir}},
		},
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func(ctx context.Context) { kubectl(ctx, "delete", "persistentvolume", volume.Name, "--wait=false") })
	return dir
}
