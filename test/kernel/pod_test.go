package kernel_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

const appPort = 8080

// settings starts one Redis node, and returns the webhook's settings with the chart's memory limits.
var settings = sync.OnceValue(func() injection.Settings {
	redis := newNetwork()
	redis.inside(func() { check(exec.Command("redis-server", "--save", "", "--protected-mode", "no").Start()) })
	var values struct {
		Sidecar struct{ Memory, ForwardMemory string }
	}
	check(yaml.Unmarshal([]byte(read("/values.yaml")), &values))

	var s injection.Settings
	s.Quorums = map[string]injection.QuorumSettings{"default": {Nodes: []string{redis.address(6379)}}}
	s.Defaults = map[string]string{
		annotations.Memory: values.Sidecar.Memory, annotations.ForwardMemory: values.Sidecar.ForwardMemory,
	}
	maps.DeleteFunc(s.Defaults, func(_, value string) bool { return value == "" })
	return s
})

// pod runs the containers that the webhook has written.
type pod struct {
	network
	t        *testing.T
	manifest *corev1.Pod
}

// newPod passes a Pod with these annotations through the webhook's code. The Pods of a test share a lock.
func newPod(t *testing.T, wanted map[string]string, command ...string) *pod {
	t.Helper()
	return newPodWith(t, wanted, corev1.Container{Command: command})
}

func newPodWith(t *testing.T, wanted map[string]string, app corev1.Container) *pod {
	t.Helper()
	p := &pod{network: newNetwork(), t: t}
	app.Name, app.Ports = "app", []corev1.ContainerPort{{Name: "http", ContainerPort: appPort}}
	manifest := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{app}}}
	manifest.Name = fmt.Sprint("pod", p.network)
	lock := "shop/" + filepath.Base(t.Name())
	manifest.Annotations = map[string]string{annotations.Inject: "true", annotations.Lock: lock}
	maps.Copy(manifest.Annotations, wanted)
	result := injection.Inject(manifest, podplan.Request{Namespace: "shop"}, settings())
	check(result.Refusal)
	p.manifest = result.Pod
	return p
}

func (p *pod) containers() []corev1.Container {
	return slices.Concat(p.manifest.Spec.InitContainers, p.manifest.Spec.Containers)
}

// port returns the address of a named port, as a Service would.
func (p *pod) port(name string) string {
	for _, c := range p.containers() {
		for _, port := range c.Ports {
			if port.Name == name {
				return p.address(port.ContainerPort)
			}
		}
	}
	panic("the Pod has no port " + name)
}

// startSidecar changes only the flags that need an API server or a kubelet, and waits for the quorum.
func (p *pod) startSidecar() *container {
	c := p.start(podview.ContainerName, "--publish=none", "--podinfo-dir=")
	eventually(p.t, "the sidecar knows a holder", func() bool { return p.leadership().Holder != "" })
	return c
}

// get returns the body of the sidecar's reply, or nil. It waits as long as Prometheus does.
func (p *pod) get(path string) []byte {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	reply, err := client.Get("http://" + p.port(podview.PortName) + path)
	if err != nil {
		return nil
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil {
		return nil
	}
	return body
}

func (p *pod) leadership() (l sidecartest.Leadership) {
	_ = json.Unmarshal(p.get("/v1/leadership"), &l)
	return l
}

func (p *pod) connect() net.Conn {
	p.t.Helper()
	return p.dial(p.port("http"))
}

func (p *pod) dial(address string) net.Conn {
	p.t.Helper()
	conn, err := net.DialTimeout("tcp", address, time.Minute)
	if err != nil {
		p.t.Fatal(err)
	}
	check(conn.SetDeadline(time.Now().Add(5 * time.Minute)))
	p.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// container is process 1 of a namespace, in its own cgroup.
type container struct {
	*os.Process
	cgroup string
	output child.Output
}

// start runs one of the Pod's containers without privileges. The test fails if the kernel kills it
// for its memory.
func (p *pod) start(name string, moreArgs ...string) *container {
	spec := podview.Named(p.containers(), name)
	c := &container{cgroup: "/sys/fs/cgroup/" + p.manifest.Name + "-" + name}
	check(os.Mkdir(c.cgroup, 0o755))
	write(c.cgroup+"/memory.oom.group", "1")
	if limit := spec.Resources.Limits.Memory(); !limit.IsZero() {
		write(c.cgroup+"/memory.max", fmt.Sprint(limit.Value()))
	}
	for _, mount := range spec.VolumeMounts {
		check(os.MkdirAll(mount.MountPath, 0o755))
		check(os.Chmod(mount.MountPath, 0o777))
	}

	cgroup := must(os.Open(c.cgroup))
	defer cgroup.Close()
	const enter = `busybox mount -t proc proc /proc && exec busybox nsenter -F -S 65532 -G 65532 -- "$@"`
	cmd := exec.Command("busybox", slices.Concat([]string{"sh", "-c", enter, "sh"}, spec.Command, spec.Args, moreArgs)...)
	cmd.Env = p.environment(spec)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		UseCgroupFD: true, CgroupFD: int(cgroup.Fd()), Cloneflags: unix.CLONE_NEWPID, Unshareflags: unix.CLONE_NEWNS,
	}
	cmd.Stderr = &c.output
	p.inside(func() { check(cmd.Start()) })
	c.Process = cmd.Process

	p.t.Cleanup(func() {
		_ = c.Kill()
		_ = cmd.Wait()
		if _, err := os.Stat(c.cgroup + "/memory.peak"); err == nil { // since Linux 5.19
			p.t.Logf("%s used at most %d MiB", name, c.number("memory.peak", "")>>20)
		}
		if c.number("memory.events", "oom_kill") > 0 {
			p.t.Errorf("the kernel has killed %s at its memory limit", name)
		}
		if p.t.Failed() {
			p.t.Logf("its output:\n%s", &c.output)
		}
	})
	return c
}

func (p *pod) environment(c *corev1.Container) []string {
	fields := map[string]string{
		"metadata.name": p.manifest.Name, "metadata.uid": p.manifest.Name, "metadata.namespace": "shop",
		"status.podIP": p.ip(), "status.podIPs": p.ip(),
	}
	env := []string{"PATH=/bin", "HOSTNAME=" + p.manifest.Name}
	for _, v := range c.Env {
		if v.ValueFrom != nil {
			v.Value = fields[v.ValueFrom.FieldRef.FieldPath]
		}
		env = append(env, v.Name+"="+v.Value)
	}
	return env
}

// number returns the number after a key in a file of the cgroup.
func (c *container) number(file, key string) (n int) {
	_, rest, _ := strings.Cut(read(c.cgroup+"/"+file), key)
	must(fmt.Sscan(rest, &n))
	return n
}
