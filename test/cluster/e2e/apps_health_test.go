package e2e_test

import (
	"os/exec"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/gomega"
)

var healthStories = []story{
	{"sick-exec-probe", "moves to a ready standby when its exec probe fails", movesWhenSick(execProbe)},
	{"sick-under-exec", "moves to a standby when its probe fails under on-loss: exec and app-health: strict",
		movesWhenSick(underExec, annotation("app-health: strict"))},
	{"sick-grpc", "moves to a ready standby when its gRPC probe fails", movesWhenFrozen},
	{"short-failure", "stays active while its probe fails less often than the threshold", staysDuringShortFailure},
	{"host-header", "serves with a probe that needs a Host header",
		serves("readinessProbe: {httpGet: {path: /host, httpHeaders: [{name: Host, value: shop.example}]}}")},
	{"slow-probe", "serves with a probe that takes 1.5 s",
		serves("readinessProbe: {httpGet: {path: /slow}, periodSeconds: 5, timeoutSeconds: 5}")},
	{"pod-ip", "serves if it listens only on the address of its Pod", serves(onPodAddress)},
}

// onPodAddress is a field of nginx's container, with which it does not listen on loopback.
const onPodAddress = `command: [sh, -c, '` +
	`sed "s/listen /&$(hostname -i):/" /config/nginx.conf >/tmp/conf; exec nginx -e stderr -c /tmp/conf']`

// serves expects that nginx answers with these fields of its container, and keeps doing so.
func serves(fields string) func(*app) {
	return func(a *app) {
		a.expectOnly(a.startNginx(oneReplica, container(fields)), func() { a.wait(ttl) })
	}
}

// expectOnly expects that one Pod answers all connections during an event.
func (a *app) expectOnly(pod string, event func()) {
	start := boottime.Now()
	event()
	got := a.since(start)
	a.Expect(got.From).To(Equal(map[string]int{pod: got.All}))
}

func staysDuringShortFailure(a *app) {
	pod := a.startNginx(container("readinessProbe: {periodSeconds: 10, failureThreshold: 6}"))
	a.expectOnly(pod, func() {
		a.kubectl("exec", pod, "--container=app", "--", "sh", "-c", "touch /tmp/sick; sleep 12; rm /tmp/sick")
		a.wait(5 * time.Second)
	})
}

// takeOverCost is how many connections may fail after the kubelet's verdict: a standby takes over
// within 5 s, and the Service follows.
const takeOverCost = int((5*time.Second + serviceDelay) / visitInterval)

func movesWhenSick(patches ...string) func(*app) {
	return func(a *app) {
		sick := a.startNginx(patches...)
		a.Expect(a.cost("failed probe", func() { // nginx still answers until the verdict
			a.kubectl("exec", sick, "--container=app", "--", "touch", "/tmp/sick")
			a.server(sick)
		})).To(BeNumerically("<=", takeOverCost))
	}
}

// movesWhenFrozen runs etcd, which answers gRPC and HTTP on one port.
func movesWhenFrozen(a *app) {
	a.apply(nginxManifest, container("image: '"+etcdImage+"', readinessProbe: {httpGet: null, grpc: {port: 8080}}, "+
		"command: [/etcd, --data-dir=/data/etcd, --unsafe-no-fsync, --log-level=error, "+
		"'--listen-client-urls=http://0.0.0.0:8080', '--advertise-client-urls=http://127.0.0.1:8080'], "+
		"volumeMounts: [{name: data, mountPath: /data}]"), "template: {spec: {volumes: [{name: data, emptyDir: {}}]}}")
	a.rolledOut()
	a.visit("/version")
	a.server()
	node, pod, _ := strings.Cut(a.kubectl("get", "pods", "--selector=podlease.io/role=active",
		"--output=jsonpath={.items[0].spec.nodeName} {.items[0].metadata.name}"), " ")
	signal := func(name string) {
		const script = `kill -s "$1" "$("$0" pid "$2" "$3" app)"`
		a.Expect(exec.CommandContext(a.ctx, "sh", "-c", script, string(cluster), name, node, pod).Run()).To(Succeed())
	}
	signal("STOP")
	a.kubectl("wait", "pod/"+pod, "--for=condition=Ready=false", "--timeout=1m")
	a.Expect(a.cost("failed probe", func() { a.server() })).To(BeNumerically("<=", takeOverCost))
	signal("CONT")
}
