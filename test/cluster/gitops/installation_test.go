package gitops_test

import (
	"context"
	"fmt"
	"os"

	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	redisNodes = "statefulset/podlease-redis-default"
	// ofPodlease selects the objects of the chart.
	ofPodlease = "--selector=app.kubernetes.io/part-of=podlease"
)

// quickValues returns values with which podlease starts and ends sooner. Each name has the prefix.
func quickValues(prefix string) map[string]string {
	return map[string]string{
		prefix + "replicaCount": "1", prefix + "controller.drain": "1s",
		prefix + "sidecar.quarantine": "11s", prefix + "quorumDefaults.deploy.minReadySeconds": "11",
	}
}

// helmArgs returns the command that installs or upgrades a chart with quickValues.
func helmArgs(path string, flags ...string) []string {
	args := append([]string{"helm"}, testcluster.InstallArgs(path, "--wait")...)
	for name, value := range quickValues("") {
		args = append(args, "--set", name+"="+value)
	}
	return append(args, flags...)
}

// rolledOut waits until an update of a workload is complete.
func rolledOut(ctx context.Context, namespace, workload string) {
	GinkgoHelper()
	kubectl(ctx, "--namespace", namespace, "rollout", "status", workload, "--timeout", patience.String())
}

// newCluster removes podlease, the workloads and the settings of Argo CD, now and after the spec.
func newCluster(ctx context.Context) {
	GinkgoHelper()
	removeAll(ctx)
	DeferCleanup(removeAll)
}

func removeAll(ctx context.Context) {
	GinkgoHelper()
	removeApplications(ctx)
	kubectl(ctx, "delete", "mutatingwebhookconfiguration,validatingwebhookconfiguration,clusterrolebinding,clusterrole,"+
		"validatingadmissionpolicybinding,validatingadmissionpolicy,priorityclass", ofPodlease)
	kubectl(ctx, "delete", "rolebinding,role", "--all-namespaces", ofPodlease)
	kubectl(ctx, "delete", "namespace", system, shop, frontend, "--ignore-not-found")
	kubectl(ctx, "delete", "persistentvolumes", "--all")
}

func redisPod(i int) string { return fmt.Sprint("podlease-redis-default-", i) }

// newVolumes creates the volume of each Redis Pod, and returns their folders.
func newVolumes(ctx context.Context) (folders []string) {
	GinkgoHelper()
	for i := range 3 {
		folder := GinkgoT().TempDir()
		Expect(os.Chown(folder, 999, 999)).To(Succeed()) // fsGroup does not apply to a hostPath
		apply(ctx, system, render("volume.yaml", struct{ Claim, Path string }{"data-" + redisPod(i), folder}))
		folders = append(folders, folder)
	}
	return folders
}
