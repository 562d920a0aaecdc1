package tool_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// workers is the workload orders, with real sidecars and a real Redis server.
type workers struct {
	namespace string
	redis     *redistest.Server
	// These apply to the Pods that start later.
	stopTime time.Duration // how long the app works after SIGTERM
	flags    []string
	change   func(*corev1.Pod)
}

func newWorkers(ctx context.Context, namespace string) *workers {
	return &workers{
		namespace: newNamespace(ctx, namespace), redis: redistest.Start(GinkgoTB()),
		stopTime: 100 * time.Millisecond, change: func(*corev1.Pod) {},
	}
}

// worker is a Pod whose app writes a journal under podlease exec.
type worker struct {
	*corev1.Pod // as it was created
	sidecar     *sidecartest.Sidecar
	journal     exectest.Journal
	// losesUpdates makes the kubelet miss changes of the annotations. It reads them at the next change.
	losesUpdates atomic.Bool
}

// startHolder returns when the app works, and its Pod has the label.
func (ws *workers) startHolder(ctx context.Context, name string) *worker {
	GinkgoHelper()
	w := ws.start(ctx, name)
	w.works(ctx)
	Eventually(ctx, w.stored).Should(HaveField("Labels", HaveKeyWithValue("podlease.io/role", "active")))
	return w
}

func (ws *workers) start(ctx context.Context, name string) *worker {
	GinkgoHelper()
	port, err := child.FreePort()
	Expect(err).NotTo(HaveOccurred())
	w := &worker{journal: exectest.NewJournal(GinkgoTB())}
	pod{ws.namespace, "orders", name, "standby", nil, func(p *corev1.Pod) {
		p.Spec.InitContainers[0].Ports[0].ContainerPort = int32(port)
		ws.change(p)
		w.Pod = p
	}}.create(ctx)
	w.Pod, err = w.stored(ctx)
	Expect(err).NotTo(HaveOccurred())

	dir := GinkgoT().TempDir()
	Expect(os.WriteFile(filepath.Join(dir, "token"), []byte(adminToken), 0o600)).To(Succeed())
	Expect(os.Symlink(server.CAFile(), filepath.Join(dir, "ca.crt"))).To(Succeed())
	w.runKubelet(dir)
	apiHost, apiPort, _ := net.SplitHostPort(server.Addr())
	w.sidecar = realSidecar.Start(GinkgoTB(), sidecartest.Options{
		Name: ws.namespace + "/" + name, Lock: ws.namespace + "/orders", Redis: []string{ws.redis.URL()},
		Addr: fmt.Sprint("127.0.0.1:", port),
		Env:  []string{"KUBERNETES_SERVICE_HOST=" + apiHost, "KUBERNETES_SERVICE_PORT=" + apiPort},
		Args: append([]string{
			"--ttl=30s", "--stop-budget=1s", "--grace-period=1m", "--require-command", "--publish=kubernetes",
			"--service-account-dir=" + dir, "--podinfo-dir=" + dir,
			"--pod-namespace=" + ws.namespace, "--pod-name=" + name, "--pod-uid=" + string(w.UID),
		}, ws.flags...),
	})
	background(append([]string{
		"exec", "--sidecar=http://" + w.sidecar.Addr, "--sidecar-control=http://" + w.sidecar.Control, "--",
	}, w.journal.SlowWorker(ws.stopTime)...)...)
	return w
}

// background runs the tool, at most until the end of the spec.
func background(args ...string) *child.Process {
	GinkgoHelper()
	cmd := exec.Command(string(tool), args...)
	cmd.Env = sidecartest.Environment()
	process, err := child.Start(cmd)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() { _ = process.Kill() })
	return process
}

// runKubelet keeps the Pod's downward-API files up to date.
func (w *worker) runKubelet(dir string) {
	var last map[string]string
	update := func(p *corev1.Pod) {
		changed := !maps.Equal(p.Annotations, last)
		last = p.Annotations
		if !changed || w.losesUpdates.Load() {
			return
		}
		for name, values := range map[string]map[string]string{"annotations": p.Annotations, "labels": p.Labels} {
			var text []byte
			for key, value := range values {
				text = fmt.Appendf(text, "%s=%q\n", key, value)
			}
			path := filepath.Join(dir, name)
			Expect(os.WriteFile(path+".new", text, 0o600)).To(Succeed())
			Expect(os.Rename(path+".new", path)).To(Succeed())
		}
	}
	update(w.Pod)
	ctx, stop := context.WithCancel(context.Background())
	var kubelet sync.WaitGroup
	kubelet.Go(func() {
		defer GinkgoRecover()
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			if p, err := w.stored(ctx); err == nil {
				update(p)
			}
		}, 200*time.Millisecond)
	})
	DeferCleanup(func() { stop(); kubelet.Wait() })
}

func (w *worker) stored(ctx context.Context) (*corev1.Pod, error) {
	return admin.CoreV1().Pods(w.Namespace).Get(ctx, w.Name, metav1.GetOptions{})
}

func (w *worker) patch(ctx context.Context, patch string, subresource ...string) {
	GinkgoHelper()
	Expect(kubetest.PatchPod(ctx, admin, w.Pod, patch, subresource...)).To(Succeed())
}

func (w *worker) writes() int { return len(w.journal.Writes()) }

func (w *worker) works(ctx context.Context) {
	GinkgoHelper()
	Eventually(ctx, w.writes).Should(BeNumerically(">", w.writes()), "the app of %s does not work", w.Name)
}

func (w *worker) hasStopped() {
	GinkgoHelper()
	Consistently(w.writes, 500*time.Millisecond).Should(Equal(w.writes()), "the app of %s still works", w.Name)
}
