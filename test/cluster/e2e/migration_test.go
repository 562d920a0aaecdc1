package e2e_test

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/testkit/markdown"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A migration by the manual", Label("apps"), ownCluster, Ordered, ContinueOnFailure, func() {
	BeforeAll(func(ctx context.Context) {
		cluster.skipUnlessOwn()
		podleaseTool = buildTool(ctx)
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(uninstall)
		install(ctx, "sidecar.quarantine=11s", "quorumDefaults.deploy.minReadySeconds=11")
		rolledOut(ctx, controller)
		redisReady(ctx)
	}, NodeTimeout(5*timeout))

	Describe("beside others", func() {
		together(
			story{"migrate-deployment", "keeps the old version of a Deployment from the data", migrates("Deployment")},
			story{"migrate-statefulset", "keeps the old version of a StatefulSet from the data", migrates("StatefulSet")},
			story{"migrate-firewall", "finishes although the API server reaches no sidecar", migratesBehindFirewall},
		)
	})
})

// migratedWorkload takes a kind and a script.
const migratedWorkload = `apiVersion: apps/v1
kind: %s
metadata: {name: orders}
spec:
  replicas: 2
  selector: {matchLabels: {app: orders}}
  template:
    metadata:
      labels: {app: orders}
      annotations: {podlease.io/mode: worker}
    spec:
      containers:
      - {name: app, image: "busybox:1.37", command: [sh, -c, %q]}
`

// deployOldVersion returns when the app works.
func (a *app) deployOldVersion(kind string) *logs {
	const slowToStop = `n=25; trap d=1 TERM; while [ $n -gt 0 ]; do echo step old; sleep 0.2; n=$((n - d)); done`
	a.write("orders.yaml", fmt.Sprintf(migratedWorkload, kind, slowToStop))
	a.kubectl("apply", "-f", filepath.Join(a.dir, "orders.yaml"))
	a.kubectl("rollout", "status", kind+"/orders", "--timeout=2m")
	old := a.record()
	old.worker()
	return old
}

// migrateSameVersion expects that the app stops for the migration, and works again afterwards.
func (a *app) migrateSameVersion(kind string, old *logs) (output string) {
	began, output := a.migrate(kind, "With the same version")
	old.worker()
	for _, e := range old.sorted() {
		a.Expect(e.at).To(Or(BeTemporally("<", began), BeTemporally(">", began.Add(migrationTime))), e.pod)
	}
	return output
}

func migratesBehindFirewall(a *app) {
	old := a.deployOldVersion("Deployment")
	apiServer, err := url.Parse(admin.Host)
	a.Expect(err).NotTo(HaveOccurred())
	places := a.kubectl("get", "pods", "--output=jsonpath={range .items[*]}{.spec.nodeName},{.status.podIP} {end}")
	for place := range strings.FieldsSeq(places) {
		node, address, _ := strings.Cut(place, ",")
		rule := func(action string) {
			_, err := testcluster.Run(context.WithoutCancel(a.ctx), "", string(cluster), "in", node, "iptables", "--wait=60",
				action, "FORWARD", "-s", apiServer.Hostname(), "-d", address, "-p", "tcp", "--dport", "8484", "-j", "DROP")
			a.Expect(err).NotTo(HaveOccurred())
		}
		rule("--insert")
		defer rule("--delete")
	}

	output := a.migrateSameVersion("Deployment", old)
	a.Expect(output).To(MatchRegexp(`waiting for pod .* firewall .* 8484`))
	a.Expect(output).To(MatchRegexp(`warning: .* firewall .* 8484`))
}

func migrates(kind string) func(*app) {
	const broken = `exit 7` // in a rollout, it would bring the old version back
	return func(a *app) {
		old := a.deployOldVersion(kind)
		a.migrateSameVersion(kind, old)

		// Like a Pod that its kubelet has evicted, this one stays at 0 replicas.
		a.kubectl("run", "ended", "--labels=app=orders", "--image=busybox:1.37", "--restart=Never", "--", "-c", "exit 1")
		a.kubectl("wait", "pod/ended", "--for=jsonpath={.status.phase}=Failed", "--timeout=2m")

		a.write("orders.yaml", fmt.Sprintf(migratedWorkload, kind, broken))
		began, _ := a.migrate(kind, "With a new version")
		a.Eventually(func() []string {
			return strings.Fields(a.kubectl("get", "pods", "--output=jsonpath={..exitCode}"))
		}).Should(ContainElement("7"), "the new version has not run")
		a.Consistently(func() []string { return old.workers(began) }, 20*time.Second).Should(BeEmpty())
	}
}

const migrationTime = 3 * time.Second

// migrate runs the manual's commands under a heading, and returns when their migration began.
func (a *app) migrate(kind, heading string) (began time.Time, output string) {
	manual, err := markdown.ReadCode("../../../docs/how-to/migrate.md", heading, "")
	a.Expect(err).NotTo(HaveOccurred())
	a.write("migrate", fmt.Sprintf("#!/bin/sh\ntouch began && sleep %v\n", migrationTime.Seconds()))
	script := []string{
		"rm -f began; chmod +x migrate",
		fmt.Sprintf(`kubectl() { command kubectl "$@" --namespace=%s; }`, a.namespace),
		fmt.Sprintf(`podlease() { %q "$@" --namespace=%s; }`, podleaseTool, a.namespace),
	}
	for _, commands := range manual {
		script = append(script, strings.ReplaceAll(commands, "deployment", strings.ToLower(kind)))
	}
	steps := exec.CommandContext(a.ctx, "sh", "-c", strings.Join(script, "\n"))
	steps.Dir = a.dir
	out, err := steps.CombinedOutput()
	a.Expect(err).NotTo(HaveOccurred(), "%s", out)
	mark, err := os.Stat(filepath.Join(a.dir, "began"))
	a.Expect(err).NotTo(HaveOccurred())
	return mark.ModTime(), string(out)
}
