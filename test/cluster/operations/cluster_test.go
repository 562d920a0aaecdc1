package operations_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/podlease/podlease/internal/testkit/release"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

const (
	script = testcluster.Script
	system = testcluster.Namespace
	// patience limits each command, together with its repeats.
	patience = 8 * time.Minute
)

var machines = []string{"node1", "node2", "node3"}

// cluster is the cluster of test/cluster/cluster, with podlease.
type cluster struct {
	api        kubernetes.Interface
	chart, tag string
	tool       string // the program podlease, of the same release
	// capacity is the CPU of one machine, in millicores.
	capacity int64
	// helm is locked during an upgrade and during an outage of the API server. Helm cannot continue an
	// upgrade that has lost the API server.
	helm sync.Mutex
}

// insist repeats a command until it succeeds, as a pipeline does while the API server is away.
func insist(ctx context.Context, stdin string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if _, err := testcluster.Run(ctx, stdin, args[0], args[1:]...); err == nil || !sleep(ctx, 3*time.Second) {
			return err
		}
	}
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func skipWithoutCluster(t *testing.T) {
	if os.Getenv("PODLEASE_OPERATIONS") == "" {
		t.Skip("needs a cluster: run it with hack/operations")
	}
}

// openCluster installs the chart. Without flags for Helm, it has its defaults.
func openCluster(t *testing.T, helmFlags ...string) *cluster {
	return openClusterAt(t, *releaseName, helmFlags...)
}

// openClusterAt is like openCluster, for a commit. An empty one stands for the working tree.
func openClusterAt(t *testing.T, commit string, helmFlags ...string) *cluster {
	skipWithoutCluster(t)
	g, ctx := NewWithT(t), t.Context()
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	g.Expect(err).NotTo(HaveOccurred())
	config.Timeout, config.QPS = 5*time.Second, -1
	c := &cluster{api: kubernetes.NewForConfigOrDie(config)}
	node, err := c.api.CoreV1().Nodes().Get(ctx, machines[len(machines)-1], metav1.GetOptions{})
	g.Expect(err).NotTo(HaveOccurred(), "the cluster needs three nodes")
	c.capacity = node.Status.Allocatable.Cpu().MilliValue()
	tree, tag, err := testcluster.Source(ctx, commit)
	g.Expect(err).NotTo(HaveOccurred())
	c.chart, c.tag = tree.Path("charts/podlease"), tag
	c.tool = filepath.Join(t.TempDir(), "podlease")
	g.Expect(tree.Run(ctx, "go", "build", "-buildvcs=false", "-o", c.tool, "./cmd/podlease")).Error().NotTo(HaveOccurred())
	if !*reuse {
		c.install(t, tree, helmFlags)
	}
	return c
}

func (c *cluster) install(t *testing.T, tree release.Tree, helmFlags []string) {
	g, ctx, root := NewWithT(t), t.Context(), t.TempDir()
	loadImages(t, tree, c.tag)
	busybox, err := exec.LookPath("busybox")
	g.Expect(err).NotTo(HaveOccurred())
	applets, busyboxImage := t.TempDir(), []string{script, "program-image", "localhost/operations-busybox:1"}
	for _, applet := range []string{"sh", "sleep", "httpd"} {
		busyboxImage = append(busyboxImage, filepath.Join(applets, applet))
		g.Expect(os.Symlink(busybox, filepath.Join(applets, applet))).To(Succeed())
	}
	steps := [][]string{
		append(busyboxImage, "testdata/busybox-server"),
		{"go", "build", "-o", filepath.Join(root, "app"), "./app"},
		{script, "image", "localhost/operations-app:1", root},
		{script, "redis-image"},
		{"kubectl", "apply", "--filename=testdata/cluster.yaml"},
		{"kubectl", "patch", "--namespace=kube-system", "deployment/coredns", "--patch-file=testdata/dns.yaml"},
	}
	for _, step := range steps {
		g.Expect(testcluster.Run(ctx, "", step[0], step[1:]...)).Error().NotTo(HaveOccurred())
	}
	flags := []string{"--install", "--create-namespace", "--wait", "--timeout=7m", "--set-string",
		testcluster.ImageTags(c.tag) + ",quorumDefaults.deploy.image.tag=7-alpine"}
	g.Expect(c.upgrade(ctx, append(flags, helmFlags...)...)).To(Succeed())
}

func loadImages(t *testing.T, tree release.Tree, tag string) {
	g := NewWithT(t)
	archives, err := tree.Images(t.Context(), tag)
	g.Expect(err).NotTo(HaveOccurred())
	for _, archive := range archives {
		g.Expect(testcluster.Run(t.Context(), "", script, "load", archive, archive)).Error().NotTo(HaveOccurred())
	}
}

// upgrade runs helm upgrade, which always replaces the controller's Pods.
func (c *cluster) upgrade(ctx context.Context, flags ...string) error {
	c.helm.Lock()
	defer c.helm.Unlock()
	args := testcluster.UpgradeArgs(c.chart,
		"--reset-then-reuse-values", "--set-string", fmt.Sprint("podAnnotations.at=", time.Now().Unix()))
	return insist(ctx, "", slices.Concat([]string{"helm"}, args, flags)...)
}
