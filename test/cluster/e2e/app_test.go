package e2e_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/gomega"
)

// visitInterval is the time between two connections of an app's client.
const visitInterval = 100 * time.Millisecond

// app is a program that knows nothing of podlease, in its own namespace. Its methods judge by what
// a client got or a worker wrote.
type app struct {
	Gomega
	ctx       context.Context
	namespace string
	dir       string // for temporary files
	visitor   *serviceClient
	clients   sync.WaitGroup
	figures   []string
}

// try runs kubectl, helm or podlease in the app's namespace.
func (a *app) try(program string, args ...string) (string, error) {
	args = slices.Insert(slices.Clone(args), 1, "--namespace="+a.namespace)
	out, err := exec.CommandContext(a.ctx, program, args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (a *app) run(program string, args ...string) string {
	out, err := a.try(program, args...)
	a.Expect(err).NotTo(HaveOccurred(), "%s %v: %s", program, args, out)
	return out
}

func (a *app) kubectl(args ...string) string { return a.run("kubectl", args...) }

// apply applies a manifest. Each patch is YAML, and is merged into the spec of its Deployments.
func (a *app) apply(manifest string, patches ...string) {
	a.kubectl("apply", "--kustomize", a.overlay(manifest, patches))
}

// overlay returns a folder for kustomize.
func (a *app) overlay(manifest string, patches []string) string {
	text, err := os.ReadFile(manifest)
	a.Expect(err).NotTo(HaveOccurred())
	overlay := []byte("resources: [manifest.yaml]\npatches:\n")
	for _, patch := range patches {
		overlay = fmt.Appendf(overlay, "- {target: {kind: Deployment}, patch: %q}\n",
			"apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: any}\nspec: {"+patch+"}")
	}
	a.write("manifest.yaml", string(text))
	a.write("kustomization.yaml", string(overlay))
	return a.dir
}

func (a *app) write(name, text string) {
	path := filepath.Join(a.dir, name)
	a.Expect(os.MkdirAll(filepath.Dir(path), 0o750)).To(Succeed())
	a.Expect(os.WriteFile(path, []byte(text), 0o600)).To(Succeed())
}

// rolledOut waits for the rollouts of all Deployments.
func (a *app) rolledOut() { a.kubectl("rollout", "status", "deployment", "--timeout=2m") }

// visit starts a client that requests a path of the only Service, each time on a new connection.
func (a *app) visit(path string) {
	address := a.kubectl("get", "service", "--output=jsonpath={.items[0].spec.clusterIP}")
	a.visitor = newServiceClient("http://" + address + path)
	a.visitor.interval = visitInterval
	a.clients.Go(func() { a.visitor.run(a.ctx) })
}

// since summarizes the client's connections from a time on. It omits those that may still be open.
func (a *app) since(from time.Duration) replyCount {
	return count(a.visitor.between(from, boottime.Now()-probeTimeout))
}

// server waits until one Pod, other than those in except, has answered all of the client's new
// connections for two seconds. It returns the name of that Pod.
func (a *app) server(except ...string) (pod string) {
	const steady = 2*time.Second + probeTimeout
	a.wait(steady)
	a.Eventually(func(g Gomega) {
		got := a.since(boottime.Now() - steady)
		g.Expect(got.Refused).To(BeZero(), "connections failed")
		g.Expect(got.From).To(HaveLen(1))
		pod = slices.Collect(maps.Keys(got.From))[0]
		g.Expect(except).NotTo(ContainElement(pod))
	}).Should(Succeed())
	return pod
}

// cost reports and returns the number of connections that fail during an event.
func (a *app) cost(event string, do func()) int {
	start := boottime.Now()
	do()
	got := a.since(start)
	a.note("%s: %d of %d connections failed", event, got.Refused, got.All)
	return got.Refused
}

func (a *app) note(format string, args ...any) {
	a.figures = append(a.figures, fmt.Sprintf(format, args...))
}

func (a *app) wait(d time.Duration) { a.Consistently(a.ctx.Done(), d).ShouldNot(BeClosed()) }

// wrote returns the first group of each match in the log of a Deployment's container.
func (a *app) wrote(deployment, container, pattern string) (found []string) {
	log := a.kubectl("logs", "deployment/"+deployment, "--container", container)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(log, -1) {
		found = append(found, match[1])
	}
	return found
}

// evidence describes the namespace after a failure.
func (a *app) evidence() string {
	parts := []string{a.timeline()}
	for _, args := range [][]string{
		{"get", "pods", "--output=wide", "--label-columns=podlease.io/role"},
		{"get", "events", "--field-selector=reason!=Pulled,reason!=Created,reason!=Started,reason!=Scheduled"},
		{"logs", "--selector=app", "--all-containers", "--prefix", "--tail=15", "--ignore-errors"},
	} {
		out, _ := a.try("kubectl", args...) // the output has the error
		parts = append(parts, out)
	}
	return strings.Join(parts, "\n")
}

// timeline lists each change of the Pod that answered the client.
func (a *app) timeline() string {
	if a.visitor == nil {
		return ""
	}
	replies := a.visitor.between(0, boottime.Now())
	slices.SortFunc(replies, func(x, y reply) int { return cmp.Compare(x.Sent, y.Sent) })
	same := func(x, y reply) bool { return x.Name == y.Name && (x.Err == nil) == (y.Err == nil) }
	var text strings.Builder
	for _, r := range slices.CompactFunc(replies, same) {
		at := time.Now().Add(r.Sent - boottime.Now()).UTC()
		fmt.Fprintf(&text, "from %s: Pod %q, error %v\n", at.Format("15:04:05.0"), r.Name, r.Err)
	}
	return text.String()
}
