package e2e_test

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("Two Kubernetes clusters that share Redis nodes", Label("two-clusters"), ownCluster, Ordered,
	ContinueOnFailure, specsOfTwoClusters)

func specsOfTwoClusters() {
	const ns = "sites"
	var first, second site

	BeforeAll(func(ctx context.Context) {
		if !cluster.isOwn() {
			Skip("this test starts a second cluster, whose Pods cannot share Redis nodes with the cluster of KUBECONFIG")
		}
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(uninstall)
		newNamespace(ctx, ns)
		nodes := sharedNodes()
		first, second = site{os.Getenv("KUBECONFIG"), ns}, site{startSecondCluster(ctx), ns}
		second.kubectl(ctx, "create", "namespace", ns)
		installOnNodes(ctx, first.kubeconfig, "cluster-1", nodes)
		installOnNodes(ctx, second.kubeconfig, "cluster-2", nodes)
	}, NodeTimeout(5*timeout))

	It("do the work of each scheduled time once, and all Jobs complete", func(ctx context.Context) {
		var clusters []kubernetes.Interface
		for _, s := range []site{first, second} {
			_, c := connect(s.kubeconfig)
			workload{ns, "report"}.schedule(ctx, c, ns+"/report", "Etc/UTC")
			DeferCleanup(func(ctx context.Context) { s.kubectl(ctx, "delete", "cronjob/report") })
			clusters = append(clusters, c)
		}
		work := expectRunsOnce(ctx, clusters, ns, func(int) {})
		report("runs whose work each cluster did", "%v", work)
	}, SpecTimeout((scheduledRuns+5)*time.Minute))

	It("run one worker, which moves when its cluster is lost", func(ctx context.Context) {
		// stepsOf waits until a cluster has logs with steps.
		stepsOf := func(s site) (steps []entry) {
			GinkgoHelper()
			Eventually(func() (_ []entry, err error) {
				steps, err = s.steps(ctx)
				return steps, err
			}).WithContext(ctx).WithTimeout(timeout).WithPolling(time.Second).ShouldNot(BeEmpty())
			return steps
		}
		second.deployWorker(ctx)
		stepsOf(second)
		first.deployWorker(ctx)

		By("a release in the standby cluster, which gets no trial")
		first.kubectl(ctx, "rollout", "restart", "deployment/worker")
		first.kubectl(ctx, "rollout", "status", "deployment/worker", "--timeout=2m")
		Eventually(workload{ns, "worker"}.pods).WithArguments(ctx).WithTimeout(timeout).WithPolling(time.Second).
			Should(HaveLen(2))
		Expect(first.steps(ctx)).To(BeEmpty())

		By("the loss of the active cluster, whose Pods keep running")
		lost := time.Now()
		secondCluster(ctx, "partition", "node1")
		secondCluster(ctx, "apiserver", "stop")
		stepsOf(first)

		By("its return")
		secondCluster(ctx, "heal", "node1")
		secondCluster(ctx, "apiserver", "start")
		sleep(ctx, 2*ttl) // a wrong second holder would start in this time
		before, after := stepsOf(second), stepsOf(first)
		last, next := before[len(before)-1], after[0]
		report("without work", "%v", next.at.Sub(last.at).Round(time.Millisecond))
		samePod := func(x, y entry) bool { return x.pod == y.pod }
		Expect(slices.CompactFunc(slices.Concat(before, after), samePod)).To(HaveLen(2), "one Pod of each cluster works")
		Expect(last.at).To(BeTemporally(">", lost.Add(-ttl)), "the worker had stopped before the loss")
		Expect(last.at).To(BeTemporally("<", next.at), "both clusters have worked at once")
		Expect(next.at).To(BeTemporally("<", lost.Add(2*ttl)), "the fail-over is late")
		Expect(after[len(after)-1].at).To(BeTemporally(">", time.Now().Add(-ttl)), "the worker has stopped")
	}, SpecTimeout(5*timeout))
}

// site is a namespace in one of the clusters.
type site struct{ kubeconfig, namespace string }

func (s site) kubectl(ctx context.Context, args ...string) string {
	GinkgoHelper()
	return kubectl(ctx, append([]string{"--kubeconfig", s.kubeconfig, "--namespace", s.namespace}, args...)...)
}

// deployWorker starts two Pods that compete with those of the other cluster.
func (s site) deployWorker(ctx context.Context) {
	GinkgoHelper()
	w := workload{s.namespace, "worker"}
	template := w.template("mode", "worker", "lock", w.String())
	template.Spec.Containers[0].Command = []string{"/sample-app", "count", "200ms"}
	_, c := connect(s.kubeconfig)
	Expect(c.AppsV1().Deployments(w.namespace).Create(ctx, w.deployment(2, template), metav1.CreateOptions{})).
		Error().NotTo(HaveOccurred())
	s.kubectl(ctx, "rollout", "status", "deployment/worker", "--timeout=2m")
}

// steps returns the steps in the logs of the worker's Pods, by time. Both clusters have one clock.
func (s site) steps(ctx context.Context) (steps []entry, err error) {
	logs, err := testcluster.Run(ctx, "", "kubectl", "--kubeconfig", s.kubeconfig, "--namespace", s.namespace,
		"logs", "--selector=app=worker", "--container=app", "--tail=-1", "--prefix", "--timestamps")
	if err != nil {
		return nil, err
	}
	for _, match := range regexp.MustCompile(`(?m)^\[(\S+)\] (\S+) step `).FindAllStringSubmatch(logs, -1) {
		at, err := time.Parse(time.RFC3339Nano, match[2])
		if err != nil {
			return nil, err
		}
		steps = append(steps, entry{at: at, pod: match[1]})
	}
	slices.SortFunc(steps, func(x, y entry) int { return x.at.Compare(y.at) })
	return steps, nil
}

// sharedPassword is the password of the user podlease on the nodes of sharedNodes.
const sharedPassword = "s3cret"

// sharedNodes starts three Redis nodes on this machine, and returns their addresses, which the Pods
// of all clusters reach. The spec ends the nodes.
func sharedNodes() (nodes []string) {
	GinkgoHelper()
	server, err := url.Parse(admin.Host)
	Expect(err).NotTo(HaveOccurred())
	for _, node := range redistest.Cluster(GinkgoTB(), 3, redistest.WithPassword("admin"),
		redistest.WithUser("podlease", sharedPassword, redistest.MinimalRights),
		redistest.WithConfig("bind 127.0.0.1 "+server.Hostname())) {
		_, port, err := net.SplitHostPort(node.Addr())
		Expect(err).NotTo(HaveOccurred())
		nodes = append(nodes, net.JoinHostPort(server.Hostname(), port))
	}
	return nodes
}

// secondCluster runs test/cluster/cluster for the cluster with the ID 2, or 3 if the first one has that ID.
func secondCluster(ctx context.Context, args ...string) string {
	GinkgoHelper()
	id := "2"
	if os.Getenv("CLUSTER_ID") == id {
		id = "3"
	}
	return command(ctx, "env", append([]string{"CLUSTER_ID=" + id, string(cluster)}, args...)...)
}

// startSecondCluster starts a cluster of one node beside the first one, and returns its kubeconfig.
// The spec removes the cluster.
func startSecondCluster(ctx context.Context) (kubeconfig string) {
	GinkgoHelper()
	secondCluster(ctx, "up", "1") // fails if the ID is in use, so that the clean-up spares that cluster
	DeferCleanup(func(ctx context.Context) { secondCluster(ctx, "down") })
	for _, image := range []string{"sidecar", "controller", "podlease", "sample-app"} {
		secondCluster(ctx, "load", image, "../../../build/images/"+image+".tar")
	}
	_, err := fmt.Sscanf(secondCluster(ctx, "env"), "export KUBECONFIG=%s", &kubeconfig)
	Expect(err).NotTo(HaveOccurred())
	return kubeconfig
}

// installOnNodes installs the chart in a cluster, with Redis nodes of its user.
func installOnNodes(ctx context.Context, kubeconfig, name string, nodes []string) {
	GinkgoHelper()
	kubectl(ctx, "--kubeconfig", kubeconfig, "create", "namespace", system)
	kubectl(ctx, "--kubeconfig", kubeconfig, "--namespace", system, "create", "secret", "generic", "redis-credentials",
		"--from-literal=username=podlease", "--from-literal=password="+sharedPassword)
	helm(ctx, append(installArgs("clusterName="+name, "quorums.default.secretName=redis-credentials",
		"quorums.default.namespaces=all", "quorums.default.nodes={redis://"+strings.Join(nodes, ",redis://")+"}"),
		"--kubeconfig", kubeconfig, "--wait")...)
}
