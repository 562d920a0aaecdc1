package e2e_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

var forwardStories = []story{
	{"forward-rollouts", "loses no connection in 5 rollouts", losesNothingInRollouts},
	{"forward-deletions", "loses no connection in 10 deletions", losesNothingIn("deletions", (*app).deleteHolder)},
	{"forward-step-downs", "loses no connection in 10 step-downs", losesNothingIn("step-downs", (*app).stepDown)},
	{"forward-exec-deletions", "loses no connection in 10 deletions under podlease exec",
		losesNothingIn("deletions", (*app).deleteHolder, underExec)},
	{"forward-exec-step-downs", "loses no connection in 10 step-downs under podlease exec",
		losesNothingIn("step-downs", (*app).stepDown, underExec)},
	{"forward-exec", "lets connections wait for a command that starts slowly", waitsForCommand},
	{"forward-adoption", "turns the forwarder on and off while it serves", adoptsForwarder},
	{"forward-prestop", "hands over before its own preStop hook ends",
		handsOverBeforeItsEnd("lifecycle: {preStop: {sleep: {seconds: 15}}}")},
	{"forward-slow-end", "hands over although it ignores SIGTERM",
		handsOverBeforeItsEnd("command: [sh, -c, 'nginx -e stderr -c /config/nginx.conf; exit']")},
	{"forward-kept", "moves a client that keeps its connection", movesKeptConnection},
	{"forward-standby", "loses no connection when a standby or its copy is deleted", losesNothingWithStandby},
	{"forward-sick", "probes the app of each Pod, and not the forwarder", probesOwnApp},
	{"forward-other-container", "runs with a second container that listens at the app's port", leavesPortToContainer},
	{"stray-relabelled", "runs a fix, and stops a broken release, beside a stray relabelled Pod", replacesRelabelledPod},
	{"stray-only-pod", "serves from a stray Pod's replacement after a broken release", keepsReplacementOfOnlyPod},
	{"stray-orphaned", "runs the new version beside the stray Pod of an orphaned ReplicaSet", replacesOrphanedReplicaSet},
	{"example-mosquitto", "keeps the clients of mosquitto on one broker", mosquittoExample},
	{"example-nginx", "serves from one nginx, and from another one after a deletion", nginxExample},
}

var outageStory = story{"forward-outage",
	"loses no connection when the holder's sidecar freezes while the API server is down", failsOverWithoutAPIServer}

// forwarded is a patch for app.apply.
const forwarded = "template: {metadata: {annotations: {podlease.io/forward: http}}}"

// restricted is the field that a container needs under restricted Pod Security.
const restricted = "securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, " +
	"seccompProfile: {type: RuntimeDefault}}"

// patience is how long a client waits for a reply.
const patience = 20 * time.Second

// startForwarded starts nginx under restricted Pod Security, with a Service that selects all Pods.
func (a *app) startForwarded(patches ...string) string {
	a.kubectl("label", "namespace", a.namespace, "pod-security.kubernetes.io/enforce=restricted")
	a.startNginx(append(patches, forwarded, container(restricted))...)
	a.selectPods("app=nginx")
	return a.server()
}

func (a *app) selectPods(selector string) { a.kubectl("set", "selector", "service/nginx", selector) }

func (a *app) stepDown(holder string) (next string) {
	a.run(podleaseTool, "step-down", "nginx")
	return a.server(holder)
}

func (a *app) deleteHolder(holder string) (next string) {
	a.kubectl("delete", "pod", holder)
	a.rolledOut()
	return a.server(holder)
}

// replacePods makes a rollout, and waits until the old Pods have ended.
func (a *app) replacePods(begin func()) {
	old := a.podNames()
	begin()
	a.rolledOut()
	a.kubectl(append([]string{"wait", "pod", "--for=delete", "--timeout=1m"}, old...)...)
	a.server(old...)
}

func (a *app) rollOut() { a.replacePods(func() { a.kubectl("rollout", "restart", "deployment") }) }

// experience is what a patient client got during an event.
type experience struct {
	all      int
	failures []string
	servers  []string // the Pods that answered, one after the other
	longest  time.Duration
}

func (e *experience) add(r reply) {
	e.all++
	if r.Err != nil {
		sent := time.Now().Add(r.Sent - boottime.Now()).UTC()
		e.failures = append(e.failures, fmt.Sprintf("%s: %v", sent.Format("15:04:05.000"), r.Err))
		return
	}
	e.longest = max(e.longest, boottime.Now()-r.Sent)
	e.servers = slices.Compact(append(e.servers, r.Name))
}

// visitDuring opens connections during an event, and waits for the result of each one.
func (a *app) visitDuring(event string, do func()) (got experience) {
	client := newServiceClient(a.visitor.url)
	client.http.Timeout = patience
	var mu sync.Mutex
	var open sync.WaitGroup
	during, end := context.WithCancel(a.ctx)
	defer end()
	open.Go(func() {
		for tick := time.Tick(visitInterval); during.Err() == nil; <-tick {
			open.Go(func() {
				r := client.probe(a.ctx)
				mu.Lock()
				defer mu.Unlock()
				got.add(r)
			})
		}
	})
	do()
	end()
	open.Wait()
	a.note("%s: %d of %d connections failed; longest wait %.1f s",
		event, len(got.failures), got.all, got.longest.Seconds())
	return got
}

func (a *app) expectNoLoss(event string, do func()) experience {
	got := a.visitDuring(event, do)
	a.Expect(got.failures).To(BeEmpty(), event)
	return got
}

func losesNothingIn(events string, move func(a *app, holder string) string, patches ...string) func(*app) {
	return func(a *app) {
		holders := []string{a.startForwarded(append(patches, "replicas: 3")...)}
		got := a.expectNoLoss("10 "+events, func() {
			for n := range 10 {
				holders = append(holders, move(a, holders[n]))
			}
		})
		a.Expect(got.servers).To(Equal(holders), "a standby answered")
	}
}

func losesNothingInRollouts(a *app) {
	a.startForwarded("replicas: 3")
	a.expectNoLoss("5 rollouts of 3 replicas", func() {
		for range 5 {
			a.rollOut()
		}
	})
}

func waitsForCommand(a *app) {
	pod := a.startForwarded(underExec,
		container("command: [sh, -c, 'sleep 2; exec nginx -e stderr -c /config/nginx.conf']"))
	got := a.expectNoLoss("step-down", func() { pod = a.stepDown(pod) })
	a.Expect(got.longest).To(BeNumerically(">", time.Second))
	a.expectNoLoss("deletion", func() { a.deleteHolder(pod) })
	a.kubectl("scale", "deployment/nginx", "--replicas=1")
	a.Eventually(a.podNames).Should(HaveLen(1))
	a.expectNoLoss("rollout of one replica", a.rollOut) // the Pod on trial is not Ready
}

// adoptsForwarder follows docs/traffic.md. Both rollouts still depend on the role label.
func adoptsForwarder(a *app) {
	a.startNginx()
	change := func(event string, patches ...string) {
		got := a.visitDuring(event, func() { a.replacePods(func() { a.apply(nginxManifest, patches...) }) })
		a.Expect(len(got.failures)).To(BeNumerically("<", failOverCost))
		a.Expect(len(got.servers)).To(BeNumerically("<=", 3), "a standby answered")
	}
	change("the rollout that adds the forwarder", forwarded)
	got := a.expectNoLoss("new selector, step-down, old selector", func() {
		a.selectPods("app=nginx")
		a.stepDown(a.server())
		a.selectPods("app=nginx,podlease.io/role=active")
		a.server()
	})
	a.Expect(got.servers).To(HaveLen(2))
	change("the rollout that removes the forwarder")
}

func handsOverBeforeItsEnd(fields string) func(*app) {
	return func(a *app) {
		first := a.startForwarded(container(fields))
		got := a.expectNoLoss("deletion", func() { a.deleteHolder(first) })
		a.Expect(got.longest).To(BeNumerically("<", ttl))
	}
}

func movesKeptConnection(a *app) {
	first := a.startForwarded()
	client := newServiceClient(a.visitor.url)
	client.http = &http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dialService}}
	defer client.http.CloseIdleConnections()
	a.Expect(client.probe(a.ctx).Name).To(Equal(first))
	next := a.stepDown(first)
	a.Expect(client.probe(a.ctx).Name).To(Equal(next))
}

func (a *app) standby(holder string) string {
	return slices.DeleteFunc(a.podNames(), func(name string) bool { return name == holder })[0]
}

func losesNothingWithStandby(a *app) {
	holder := a.startForwarded()
	standby := a.standby(holder)
	got := a.expectNoLoss("a debug copy, and deletions of standbys", func() {
		a.kubectl("debug", standby, "--copy-to=copy", "--keep-annotations", "--profile=restricted",
			"--image=localhost/podlease-examples:dev", "--", "sh", "-c", "trap exit TERM; sleep 300 & wait")
		a.kubectl("wait", "pod/copy", "--for=condition=Ready", "--timeout=2m")
		a.kubectl("label", "pod/copy", "app=nginx") // the Service selects it
		a.server()
		a.kubectl("delete", "pod", standby, "copy")
		a.rolledOut()
		a.server()
	})
	a.Expect(got.servers).To(HaveExactElements(holder))
}

// probesOwnApp has a probe that names the port. Through the forwarder, it would check the holder.
func probesOwnApp(a *app) {
	holder := a.startForwarded("replicas: 3")
	standby := a.standby(holder)
	got := a.expectNoLoss("failed probes", func() {
		for _, pod := range []string{standby, holder} {
			a.kubectl("exec", pod, "--container=app", "--", "touch", "/tmp/sick")
			a.kubectl("wait", "pod/"+pod, "--for=condition=Ready=false", "--timeout=1m")
		}
		a.server(holder, standby)
	})
	a.Expect(got.servers).To(HaveLen(2))
}

// leavesPortToContainer has a manifest that lists the port on the app, although the app never listens.
func leavesPortToContainer(a *app) {
	a.apply("testdata/other-container.yaml")
	a.kubectl("rollout", "status", "deployment", "--timeout=4m")
	restarts := func() string {
		return a.kubectl("get", "pods", `--output=jsonpath={.items[*].status.containerStatuses[*].restartCount}`)
	}
	before := restarts()
	a.note("restarts of the containers: %s", before)
	a.visit("/")
	first := a.server()
	a.run(podleaseTool, "step-down", "site")
	a.server(first)
	a.Expect(restarts()).To(Equal(before))
}

// onHost runs a command even after the story's time has passed, so that it can undo a fault.
func (a *app) onHost(program string, args ...string) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(a.ctx), timeout)
	defer cancel()
	out, err := testcluster.Run(ctx, "", program, args...)
	a.Expect(err).NotTo(HaveOccurred())
	return out
}

func failsOverWithoutAPIServer(a *app) {
	first := a.startForwarded("replicas: 3")
	node := a.kubectl("get", "pod", first, "--output=jsonpath={.spec.nodeName}")
	sidecar := a.onHost(string(cluster), "pid", node, first, "podlease")
	a.onHost(string(cluster), "apiserver", "stop")
	defer a.onHost(string(cluster), "apiserver", "start")
	defer a.onHost("sh", "-c", `kill -CONT "$0" || true`, sidecar) // the kubelet may have restarted it
	got := a.expectNoLoss("frozen sidecar without an API server", func() {
		a.onHost("sh", "-c", `kill -STOP "$0"`, sidecar)
		a.server(first)
	})
	a.Expect(got.servers).To(HaveLen(2))
}
