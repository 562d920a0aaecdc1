package sidebyside_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

const (
	clusterScript = testcluster.Script
	// appsImage has BusyBox, Python, gRPC, Celery, Gunicorn, nginx, Apache, php-fpm, PostgreSQL, Mosquitto, etcd,
	// Prometheus and its Pushgateway, and no entrypoint. The tags 1, sigint, sigquit and sigwinch
	// differ only in their STOPSIGNAL.
	appsImage = "localhost/debian-apps:1"
	// safeNode runs the clients, DNS, the controller and the Redis nodes. No row may disturb it.
	safeNode = "node1"
	system   = testcluster.Namespace
)

// testCluster is the cluster with the apps' image and podlease.
type testCluster struct {
	nodes int
	// root is the folder with the files of appsImage.
	root string
	// tool is the path of the program podlease, in the installed version.
	tool string
}

// installer prepares the cluster. It notes its results in annotations of the namespace default, so
// that a later run can skip what has not changed.
type installer struct {
	*WithT
	ctx context.Context
}

func prepareCluster(t *testing.T) testCluster {
	i := installer{NewWithT(t), t.Context()}
	root := i.run("../../../hack/examples-root", "apache2-bin", "etcd-client", "etcd-server", "gunicorn", "php-fpm",
		"postgresql", "prometheus", "prometheus-pushgateway", "python3-grpcio")
	if i.noted("apps") != root {
		i.run("env", "STOP_SIGNALS=SIGINT,SIGQUIT,SIGWINCH", clusterScript, "image", appsImage, root)
		i.run(clusterScript, "redis-image")
		i.run("kubectl", "--namespace=kube-system", "patch", "deployment/coredns", "--patch",
			"spec: {template: {spec: {nodeSelector: {kubernetes.io/hostname: "+safeNode+"}}}}")
		i.run("kubectl", "--namespace=kube-system", "rollout", "status", "deployment/coredns", "--timeout=5m")
		i.note("apps", root)
	}
	if !*reuse || i.noted("tool") == "" {
		i.installPodlease()
	}
	t.Log("podlease is", i.noted("podlease"))
	nodes := strings.Fields(i.run("kubectl", "get", "nodes", "--output=name"))
	return testCluster{nodes: len(nodes), root: root, tool: i.noted("tool")}
}

func (i installer) run(program string, args ...string) string {
	out, err := testcluster.Run(i.ctx, "", program, args...)
	i.Expect(err).NotTo(HaveOccurred())
	return out
}

func (i installer) noted(key string) string {
	return i.run("kubectl", "get", "namespace/default", "--output=jsonpath={.metadata.annotations.sidebyside-"+key+"}")
}

func (i installer) note(key, value string) {
	i.run("kubectl", "annotate", "--overwrite", "namespace/default", "sidebyside-"+key+"="+value)
}

func (i installer) installPodlease() {
	tree, tag, err := testcluster.Source(i.ctx, *releaseName)
	i.Expect(err).NotTo(HaveOccurred())
	archives, err := tree.Images(i.ctx, tag)
	i.Expect(err).NotTo(HaveOccurred())
	chart := tree.Path("charts/podlease")
	version := tag + "-" + i.digest(append(archives, chart))
	if i.noted("podlease") == version {
		return
	}
	for _, archive := range archives {
		i.run(clusterScript, "load", archive, archive)
	}
	i.run("helm", testcluster.InstallArgs(chart, "--wait", "--timeout=10m", "--values=testdata/values.yaml",
		"--set-string", testcluster.ImageTags(tag)+",podAnnotations.version="+version)...)
	i.Eventually(i.run).WithArguments("kubectl", "get", "pods", "--namespace", system,
		"--output=jsonpath={..deletionTimestamp}").WithTimeout(timeout).WithPolling(poll).
		Should(BeEmpty(), "an old controller still injects Pods")
	i.note("tool", tree.Path("build/"+i.run("go", "env", "GOARCH")+"/podlease"))
	i.note("podlease", version)
}

// digest returns a short hash of files and folders.
func (i installer) digest(paths []string) string {
	hash := sha256.New()
	for _, path := range paths {
		i.Expect(filepath.WalkDir(path, func(file string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			data, err := os.ReadFile(file)
			hash.Write(data)
			return err
		})).To(Succeed())
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:6])
}
