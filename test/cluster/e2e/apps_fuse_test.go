package e2e_test

import (
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/exectest"

	. "github.com/onsi/gomega"
)

var fuseStory = story{"fuse", "stops in time under a CPU limit although its guard and keeper do not run", stopsByFuse}

func stopsByFuse(a *app) {
	a.kubectl("label", "namespace", a.namespace, "pod-security.kubernetes.io/enforce=restricted")
	a.apply(nginxManifest, "template: {metadata: {annotations: {podlease.io/mode: worker}}}",
		container(`command: [sh, -c, 'trap "" TERM; while sleep 0.1; do echo step 1; done'], readinessProbe: null, `+
			"resources: {limits: {cpu: 200m}}, "+restricted))
	a.rolledOut()
	work := a.record()
	first := work.worker()
	began := time.Now()

	node := a.kubectl("get", "pod", first, "--output=jsonpath={.spec.nodeName}")
	out, err := exec.CommandContext(a.ctx, string(cluster), "pid", node, first, "app").Output()
	a.Expect(err).NotTo(HaveOccurred())
	guard, err := strconv.Atoi(strings.TrimSpace(string(out)))
	a.Expect(err).NotTo(HaveOccurred())
	keeper := exectest.KeeperOf(guard)
	a.Expect(keeper).NotTo(BeZero())
	signal := func(sig syscall.Signal) {
		a.Expect(syscall.Kill(guard, sig)).To(Succeed())
		_ = syscall.Kill(keeper, sig) // a guard that continues may end it first
	}

	signal(syscall.SIGSTOP)
	second := work.worker(first)
	a.wait(3 * time.Second)
	signal(syscall.SIGCONT)
	a.Eventually(func() string { return a.kubectl("logs", first, "--container=app") }).
		Should(ContainSubstring("the fuse has blown"))

	a.Expect(work.workers(began)).To(Or(HaveExactElements(first, second), HaveExactElements(second)))
	restarts := a.kubectl("get", "pod", first, "--output=jsonpath={.status.containerStatuses[0].restartCount}")
	a.Expect(restarts).To(Equal("0"))
}
