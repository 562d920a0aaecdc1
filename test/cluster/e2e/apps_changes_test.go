package e2e_test

import (
	"strings"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/gomega"
)

// failOverCost is the least number of connections that fail after a crash. A planned change must
// cost less, even on a busy machine.
const failOverCost = int(8 * time.Second / visitInterval)

var changeStories = []story{
	{"never-ready", "returns to the old revision if a release never gets ready",
		survivesRelease("touch /tmp/sick; exec nginx -e stderr -c /config/nginx.conf")},
	{"never-ready-exec-probe", "returns to the old revision if a release passes only its liveness probe",
		survivesRelease("touch /tmp/sick; exec sleep 600", execProbe, container("readinessProbe: {periodSeconds: 5}, "+
			"livenessProbe: {exec: {command: ['true']}, periodSeconds: 2, timeoutSeconds: 10}"))},
	{"trial-exec-probe", "ends the trial of a healthy release at the first success of an exec probe", endsTrialEarly},
	{"on-delete-step-down", "hands over during its preStop hook with on-delete: step-down", stepsDownOnDelete},
	{"on-delete-drain", "ends a preStop hook that waits for 503 with on-delete: drain", drainsOnDelete},
	{"command", "runs the command of podlease.io/command only in the active Pod", runsAnnotatedCommand},
	{"late-crash", "returns to the old revision if a release never listens, and exits after 15 s",
		survivesRelease("sleep 15; exit 1")},
	{"prestop", "keeps serving during its preStop hook", servesDuringPreStop},
	{"rollout-of-one", "has a short gap in a rollout of one replica under on-loss: exec",
		rollsOut("replicas: 1, minReadySeconds: 10")}, // the old Pod must stay through the trial,
	{"rollout-of-three", "has a short gap in a rollout of three replicas under on-loss: exec", rollsOut("replicas: 3")},
	{"helm-wait", "lets helm upgrade --wait complete with readiness: active", upgradesWithHelm},
	{"pause", "stays paused when its Pods are replaced", staysPaused},
	{"debug-copy", "does not lose its lock to a copy from kubectl debug", ignoresDebugCopy},
}

var drainStory = story{"drain", "lets its node drain with readiness: active and a PodDisruptionBudget", drains}

func (a *app) podNames() []string {
	return strings.Fields(a.kubectl("get", "pods", "--output=jsonpath={.items[*].metadata.name}"))
}

// restart replaces all Pods, and waits until a new one serves.
func (a *app) restart() {
	old := a.podNames()
	a.kubectl("rollout", "restart", "deployment")
	a.rolledOut()
	a.server(old...)
}

func survivesRelease(script string, patches ...string) func(*app) {
	return func(a *app) {
		patches = append(patches, underExec)
		a.startNginx(patches...)
		old, start := a.podNames(), boottime.Now()
		var pod string
		a.cost("bad release", func() {
			a.apply(nginxManifest, append(patches, container("command: [sh, -c, '"+script+"']"))...)
			a.Eventually(func() int { return a.since(start).Refused }).Should(BeNumerically(">", 10), "no trial began")
			pod = a.server()
		})
		a.Expect(old).To(ContainElement(pod))
		a.expectOnly(pod, func() {
			out, err := a.try("kubectl", "rollout", "status", "deployment/nginx", "--timeout=20s")
			a.Expect(err).To(HaveOccurred(), out)
		})
	}
}

func servesDuringPreStop(a *app) {
	first := a.startNginx(container("lifecycle: {preStop: {sleep: {seconds: 15}}}"))
	a.Expect(a.cost("deletion", func() {
		a.kubectl("delete", "pod", first)
		a.server(first)
	})).To(BeNumerically("<", failOverCost))
	a.Expect(a.cost("rollout", a.restart)).To(BeNumerically("<", failOverCost))
}

func stepsDownOnDelete(a *app) {
	first := a.startNginx(annotation("on-delete: step-down"), longGrace,
		container("lifecycle: {preStop: {sleep: {seconds: 40}}}"))
	a.Expect(a.cost("deletion", func() {
		a.kubectl("delete", "pod", first, "--wait=false")
		a.server(first)
	})).To(BeNumerically("<", failOverCost))
	a.kubectl("exec", first, "--container=app", "--", "pidof", "nginx") // the hook has not ended
}

func drainsOnDelete(a *app) {
	first := a.startNginx(annotation("on-delete: drain"), longGrace, container("lifecycle: {preStop: {exec: {command: "+
		"[sh, -c, 'until wget -O- $PODLEASE_URL/leader 2>&1 | grep 1.1.503; do sleep 1; done; sleep 15']}}}"))
	a.Expect(a.cost("deletion", func() {
		a.kubectl("delete", "pod", first, "--timeout=90s")
		a.server(first)
	})).To(BeNumerically(">", failOverCost), "no Pod may serve during the rest of the hook")
}

func runsAnnotatedCommand(a *app) {
	first := a.startNginx(underExec, annotation("command: nginx -e stderr"),
		container("command: null, args: [-c, /config/nginx.conf]"))
	a.run(podleaseTool, "step-down", "nginx")
	a.server(first)
	a.Expect(a.kubectl("exec", first, "--container=app", "--", "sh", "-c", "pidof nginx || echo none")).To(Equal("none"))
}

// endsTrialEarly has a probe whose failure the kubelet would report after a minute. With one replica,
// the Service has no endpoint during the trial.
func endsTrialEarly(a *app) {
	a.startNginx(underExec, oneReplica, execProbe, container("readinessProbe: {failureThreshold: 30}"))
	a.Expect(a.cost("rollout", a.restart)).To(BeNumerically("<", int(25*time.Second/visitInterval)))
}

func rollsOut(replicas string) func(*app) {
	return func(a *app) {
		a.startNginx(underExec, replicas)
		a.Expect(a.cost("rollout", a.restart)).To(BeNumerically("<", failOverCost))
	}
}

func staysPaused(a *app) {
	first := a.startNginx(underExec)
	a.run(podleaseTool, "pause", "nginx")
	a.Eventually(func() map[string]int { return a.since(boottime.Now() - 3*time.Second).From }).Should(BeEmpty())
	paused := boottime.Now()
	for _, pods := range []string{first, "--all"} {
		a.kubectl("delete", "pod", pods)
		a.kubectl("wait", "pod", "--all", "--for=jsonpath={.status.phase}=Running", "--timeout=2m")
		a.wait(ttl)
		a.Expect(a.since(paused).From).To(BeEmpty(), "after kubectl delete pod %s", pods)
	}
	a.run(podleaseTool, "resume", "nginx")
	a.server()
}

func ignoresDebugCopy(a *app) {
	first := a.startNginx(oneReplica)
	for name, flag := range map[string]string{
		"general": "--profile=general", "legacy": "--profile=legacy", "annotated": "--keep-annotations",
	} {
		a.kubectl("debug", first, "--copy-to="+name, flag, "--image=localhost/podlease-examples:dev", "--", "sleep", "300")
	}
	a.kubectl("wait", "pod", "--all", "--for=jsonpath={.status.phase}=Running", "--timeout=2m")
	a.kubectl("delete", "pod", first)
	a.server(first) // the Service selects no copy
}

// gated is a patch that makes only the active Pod Ready, with the strategy that this needs.
const gated = "strategy: {rollingUpdate: {maxUnavailable: 1}}, " +
	"template: {metadata: {annotations: {podlease.io/readiness: active}}}"

func upgradesWithHelm(a *app) {
	upgrade := func(patches ...string) {
		a.write("chart/templates/app.yaml", a.kubectl("kustomize", a.overlay(nginxManifest, patches)))
		a.run("helm", "upgrade", "--install", "app", a.dir+"/chart", "--wait", "--timeout=2m")
	}
	a.write("chart/Chart.yaml", "{apiVersion: v2, name: app, version: 1.0.0}")
	upgrade(gated)
	a.visit("/")
	a.server()
	old := a.podNames()
	a.Expect(a.cost("helm upgrade", func() {
		upgrade(gated, container("env: [{name: RELEASE, value: next}]"))
		a.server(old...)
	})).To(BeNumerically("<", failOverCost))
}

func drains(a *app) {
	a.apply(nginxManifest, gated,
		"template: {spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "+
			"[{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: nginx}}}]}}}}",
		"template: {metadata: {labels: {story: drain}}}")
	a.kubectl("create", "poddisruptionbudget", "nginx", "--selector=app=nginx", "--min-available=1")
	a.visit("/")
	first := a.server()
	node := a.kubectl("get", "pod", first, "--output=jsonpath={.spec.nodeName}")
	defer func() {
		a.onHost("kubectl", "uncordon", node)
	}()
	a.Expect(a.cost("drain", func() {
		a.kubectl("drain", node, "--pod-selector=story=drain", "--delete-emptydir-data", "--timeout=1m")
		a.server(first)
	})).To(BeNumerically("<", failOverCost))
}

const longGrace = "template: {spec: {terminationGracePeriodSeconds: 180}}"

var execProbe = container("readinessProbe: {httpGet: null, exec: {command: [test, '!', -f, /tmp/sick]}}")

// annotation returns a patch that sets an annotation of podlease, such as "ttl: 5s".
func annotation(pair string) string {
	return "template: {metadata: {annotations: {podlease.io/" + pair + "}}}"
}
