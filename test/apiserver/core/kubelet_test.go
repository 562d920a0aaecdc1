package core_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// pod is an injected Pod. This file does the kubelet's work for it, because envtest has none.
type pod struct {
	*corev1.Pod // as it was created

	process      *child.Process // the sidecar
	addr         string         // stands for the Pod's address and the sidecar's port
	token        string         // of its ServiceAccount
	fencingToken uint64         // the last one on the Pod
}

func (p *pod) sidecar() corev1.Container {
	GinkgoHelper()
	Expect(p.Spec.InitContainers).To(HaveExactElements(HaveField("Name", "podlease")))
	return p.Spec.InitContainers[0]
}

// run starts the sidecar with its injected arguments and variables. Only paths and addresses differ,
// because all Pods share this machine.
func run(ctx context.Context, object *corev1.Pod) *pod {
	GinkgoHelper()
	p, root := &pod{Pod: object, addr: freeAddr()}, GinkgoT().TempDir()
	var paths []string
	for _, mount := range p.sidecar().VolumeMounts {
		paths = append(paths, mount.MountPath, root+mount.MountPath)
		volume := slices.IndexFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
		p.mount(ctx, p.Spec.Volumes[volume], root+mount.MountPath)
	}
	cmd, moved := exec.Command(sidecarProgram), strings.NewReplacer(paths...)
	for _, arg := range p.sidecar().Args {
		cmd.Args = append(cmd.Args, moved.Replace(arg))
	}
	fields := map[string]string{"metadata.name": p.Name, "metadata.namespace": p.Namespace, "metadata.uid": string(p.UID)}
	for _, v := range p.sidecar().Env {
		if v.ValueFrom != nil {
			v.Value = fields[v.ValueFrom.FieldRef.FieldPath]
		}
		cmd.Env = append(cmd.Env, v.Name+"="+moved.Replace(v.Value))
	}
	host, port, _ := net.SplitHostPort(server.Addr())
	cmd.Env = append(sidecartest.Environment(cmd.Env...), "KUBERNETES_SERVICE_HOST="+host, "KUBERNETES_SERVICE_PORT="+port,
		"PODLEASE_SERVICE_ACCOUNT_DIR="+root+"/var/run/secrets/kubernetes.io/serviceaccount",
		"PODLEASE_LISTEN="+p.addr, "PODLEASE_CONTROL_LISTEN="+freeAddr())
	p.process = start(p.Name, cmd)
	Eventually(ctx, p.passes).WithArguments(p.sidecar().StartupProbe.HTTPGet.Path).Should(BeTrue())
	Expect(kubetest.PatchPod(ctx, admin, object, `{"status":{"phase":"Running"}}`, "status")).To(Succeed())
	return p
}

func (p *pod) mount(ctx context.Context, v corev1.Volume, dir string) {
	GinkgoHelper()
	Expect(os.MkdirAll(dir, 0o700)).To(Succeed())
	switch {
	case v.Secret != nil:
		for name, content := range awaitSecret(ctx, p.Namespace, v.Secret.SecretName) {
			Expect(write(dir, name, content)).To(Succeed())
		}
	case v.Projected != nil:
		token, err := kubetest.Token(ctx, admin, p.Namespace, p.Spec.ServiceAccountName, p.Pod)
		Expect(errors.Join(err, write(dir, "token", []byte(token)), os.Symlink(server.CAFile(), dir+"/ca.crt"))).To(Succeed())
		p.token = token
	case v.DownwardAPI != nil:
		Expect(p.writeMetadata(ctx, dir)).To(Succeed())
		running, stop := context.WithCancel(context.Background())
		var updates sync.WaitGroup
		updates.Go(func() { wait.Until(func() { _ = p.writeMetadata(running, dir) }, time.Second, running.Done()) })
		DeferCleanup(func() { stop(); updates.Wait() })
	default:
		Fail("the stand-in for the kubelet cannot mount the volume " + v.Name)
	}
}

func (p *pod) writeMetadata(ctx context.Context, dir string) error {
	stored, err := p.stored(ctx)
	if err != nil {
		return err
	}
	lines := func(values map[string]string) (text []byte) {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			text = fmt.Appendf(text, "%s=%q\n", key, values[key])
		}
		return text
	}
	return errors.Join(write(dir, "annotations", lines(stored.Annotations)), write(dir, "labels", lines(stored.Labels)))
}

// write replaces a file in one step.
func write(dir, name string, content []byte) error {
	path := filepath.Join(dir, name)
	return errors.Join(os.WriteFile(path+".new", content, 0o600), os.Rename(path+".new", path))
}

// ready has the kubelet's rule: the container runs and passes its probe, and each gate is open.
func (p *pod) ready(ctx context.Context, stored *corev1.Pod) bool {
	for _, gate := range stored.Spec.ReadinessGates {
		if !slices.ContainsFunc(stored.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == gate.ConditionType && c.Status == corev1.ConditionTrue
		}) {
			return false
		}
	}
	return p.sidecarIsReady(ctx)
}

func (p *pod) sidecarIsReady(ctx context.Context) bool {
	probe := p.sidecar().ReadinessProbe
	return p.process.Ended() == nil && (probe == nil || p.passes(ctx, probe.HTTPGet.Path))
}

func (p *pod) passes(ctx context.Context, path string) bool { return answersOK(ctx, p.addr, path) }

func (p *pod) stored(ctx context.Context) (*corev1.Pod, error) {
	return admin.CoreV1().Pods(p.Namespace).Get(ctx, p.Name, metav1.GetOptions{})
}

func (p *pod) annotate(ctx context.Context, key, value string) {
	GinkgoHelper()
	patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, key, value)
	Expect(kubetest.PatchPod(ctx, admin, p.Pod, patch)).To(Succeed())
}

func (p *pod) kill() { Expect(p.process.Kill()).To(Succeed()) }
