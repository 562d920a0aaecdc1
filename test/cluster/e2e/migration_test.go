package e2e_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/testkit/markdown"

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

func migrates(kind string) func(*app) {
	const (
		slowToStop = `n=25; trap d=1 TERM; while [ $n -gt 0 ]; do echo step old; sleep 0.2; n=$((n - d)); done`
		broken     = `exit 7` // in a rollout, it would bring the old version back
	)
	return func(a *app) {
		a.write("orders.yaml", fmt.Sprintf(migratedWorkload, kind, slowToStop))
		a.kubectl("apply", "-f", filepath.Join(a.dir, "orders.yaml"))
		a.kubectl("rollout", "status", kind+"/orders", "--timeout=2m")
		old := a.record()
		old.worker()

		began := a.migrate(kind, "With the same version")
		old.worker()
		for _, e := range old.sorted() {
			a.Expect(e.at).To(Or(BeTemporally("<", began), BeTemporally(">", began.Add(migrationTime))), e.pod)
		}

		a.write("orders.yaml", fmt.Sprintf(migratedWorkload, kind, broken))
		began = a.migrate(kind, "With a new version")
		a.Eventually(func() []string {
			return strings.Fields(a.kubectl("get", "pods", "--output=jsonpath={..exitCode}"))
		}).Should(ContainElement("7"), "the new version has not run")
		a.Consistently(func() []string { return old.workers(began) }, 20*time.Second).Should(BeEmpty())
	}
}

const migrationTime = 3 * time.Second

// migrate runs the manual's commands under a heading, and returns when their migration began.
func (a *app) migrate(kind, heading string) time.Time {
	manual, err := os.ReadFile("../../../docs/how-to/migrate.md")
	a.Expect(err).NotTo(HaveOccurred())
	a.write("migrate", fmt.Sprintf("#!/bin/sh\ntouch began && sleep %v\n", migrationTime.Seconds()))
	script := []string{
		"rm -f began; chmod +x migrate",
		fmt.Sprintf(`kubectl() { command kubectl "$@" --namespace=%s; }`, a.namespace),
		fmt.Sprintf(`podlease() { %q "$@" --namespace=%s; }`, podleaseTool, a.namespace),
	}
	for _, block := range markdown.Blocks(string(manual)) {
		if block.Heading == heading {
			script = append(script, strings.ReplaceAll(block.Code, "deployment", strings.ToLower(kind)))
		}
	}
	steps := exec.CommandContext(a.ctx, "sh", "-c", strings.Join(script, "\n"))
	steps.Dir = a.dir
	out, err := steps.CombinedOutput()
	a.Expect(err).NotTo(HaveOccurred(), "%s", out)
	mark, err := os.Stat(filepath.Join(a.dir, "began"))
	a.Expect(err).NotTo(HaveOccurred())
	return mark.ModTime()
}
