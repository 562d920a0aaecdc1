package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"

	"github.com/podlease/podlease/internal/testkit/testcluster"

	_ "embed" // for the manifest
)

const (
	namespace = "fail-over"
	system    = "--namespace=podlease-system"
	redisPods = "statefulset/podlease-redis-default"
	// patience covers the 340 s after which Kubernetes replaces the Pods of a dead machine.
	patience = 10 * time.Minute
)

//go:embed workloads.yaml
var manifest string

type workload struct {
	Name     string
	Kind     kind
	Replicas int
	Mode     string // podlease's; empty for a workload without it
	TTL      string
	// Toleration is for how many seconds the Pod stays on a dead machine; 0 means the default.
	Toleration int

	lost int
	gaps []time.Duration
}

// run is one measurement on a cluster of two nodes. After an error, its methods do nothing.
type run struct {
	settings
	journal          journal
	workloads        []*workload
	dying, surviving string // the nodes; the first one has a minority of the Redis Pods
	err              error
}

func measure(ctx context.Context, set settings) error {
	r := &run{settings: set, journal: journal{records: map[string]record{}}, workloads: []*workload{
		{Name: "one-replica", Kind: alone, Replicas: 1},
		{Name: "one-replica-toleration-10s", Kind: alone, Replicas: 1, Toleration: 10},
		{Name: "client-go", Kind: elector, Replicas: 2},
		{Name: "worker-10s", Kind: alone, Replicas: 2, Mode: "worker", TTL: "10s"},
		{Name: "ask-10s", Kind: sidecar, Replicas: 2, Mode: "ask", TTL: "10s"},
		{Name: "worker-2s", Kind: alone, Replicas: 2, Mode: "worker", TTL: "2s"},
		{Name: "ask-2s", Kind: sidecar, Replicas: 2, Mode: "ask", TTL: "2s"},
		{Name: "ask-1s", Kind: sidecar, Replicas: 2, Mode: "ask", TTL: "1s"},
		{Name: "ask-500ms", Kind: sidecar, Replicas: 2, Mode: "ask", TTL: "500ms"},
	}}
	// The API server's address is that of this machine in the cluster's network.
	host := r.kubectl(ctx, "get", "endpointslice/kubernetes", "-o=jsonpath={.endpoints[0].addresses[0]}")
	if r.err != nil {
		return r.err
	}
	conn, err := new(net.ListenConfig).ListenPacket(ctx, "udp", net.JoinHostPort(host, "0"))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	go r.journal.receive(conn)
	r.deploy(ctx, conn.LocalAddr().String())
	r.countLostTerms(ctx)
	for i := range set.deaths {
		r.kill(ctx, i == set.deaths-1)
	}
	if r.err != nil {
		return r.err
	}
	fmt.Println("\n| worker | without work after its machine died | terms lost |\n| --- | --- | --- |")
	for _, w := range r.workloads {
		fmt.Printf("| %s | %v | %d |\n", w.Name, w.gaps, w.lost)
	}
	return nil
}

func (r *run) deploy(ctx context.Context, address string) {
	r.chooseNodes(ctx)
	var text bytes.Buffer
	if err := template.Must(template.New("").Parse(manifest)).Execute(&text, struct {
		Workloads      []*workload
		Journal, Dying string
	}{append(slices.Clip(r.workloads), &workload{Name: "busy", Kind: busy}), address, r.dying}); err != nil {
		r.err = err
	}
	r.kubectl(ctx, "delete", "namespace", namespace, "--ignore-not-found")
	r.command(ctx, text.String(), "kubectl", "apply", "-f", "-")
	r.awaitPods(ctx)
	for _, w := range r.workloads {
		r.await(ctx, w.Name+" to work", func() bool { return r.journal.last(w.Name).terms > 0 })
	}
}

func (r *run) chooseNodes(ctx context.Context) {
	r.kubectl(ctx, system, "rollout", "status", redisPods)
	nodes := r.kubectl(ctx, system, "get", "pods", "--selector=statefulset.kubernetes.io/pod-name",
		"-o=jsonpath={.items[*].spec.nodeName}")
	r.dying, r.surviving = "node1", "node2"
	if strings.Count(nodes, r.dying) > 1 {
		r.dying, r.surviving = r.surviving, r.dying
	}
}

func (r *run) awaitPods(ctx context.Context) {
	for _, w := range r.workloads {
		r.kubectl(ctx, "--namespace", namespace, "rollout", "status", "deployment/"+w.Name)
	}
}

// countLostTerms restarts the Redis Pods again and again, beside the busy Pods.
func (r *run) countLostTerms(ctx context.Context) {
	r.kubectl(ctx, "--namespace", namespace, "scale", "deployment/busy", "--replicas", strconv.Itoa(r.busy))
	for _, w := range r.workloads {
		w.lost = -r.journal.last(w.Name).terms
	}
	began, restarts := time.Now(), 0
	for ; time.Since(began) < r.steady && r.err == nil; restarts++ {
		r.note("rolling restart of the Redis Pods; load %s", r.command(ctx, "", "cut", "-d ", "-f1", "/proc/loadavg"))
		r.kubectl(ctx, system, "rollout", "restart", redisPods)
		r.kubectl(ctx, system, "rollout", "status", redisPods)
	}
	for _, w := range r.workloads {
		r.await(ctx, w.Name+" to work", func() bool { return time.Since(r.journal.last(w.Name).at) < time.Second })
		w.lost += r.journal.last(w.Name).terms
		r.note("%s lost %d terms in %d rolling restarts", w.Name, w.lost, restarts)
	}
	r.kubectl(ctx, "--namespace", namespace, "delete", "deployment/busy", "--cascade=foreground")
}

// kill cuts off the node on which the workers work, and waits until they work on the other one. Only
// the last death lasts until Kubernetes has replaced the single replicas.
func (r *run) kill(ctx context.Context, last bool) {
	r.chooseNodes(ctx)
	affected := r.workloads
	if !last {
		affected = slices.DeleteFunc(slices.Clone(affected), func(w *workload) bool { return w.Replicas == 1 })
	}
	r.moveToDyingNode(ctx, affected)
	r.awaitPods(ctx)
	sleep(ctx, 5*time.Second) // so that the new standbys have seen their holders
	r.note("%s dies", r.dying)
	r.command(ctx, "", r.cluster, "partition", r.dying)
	for _, w := range slices.Backward(affected) { // the fastest first, before it can begin another term
		r.await(ctx, w.Name+" to fail over", func() bool { return r.journal.worksOn(w.Name, r.surviving) })
		w.gaps = append(w.gaps, r.journal.last(w.Name).gap.Round(10*time.Millisecond))
	}
	r.command(ctx, "", r.cluster, "heal", r.dying)
	r.kubectl(ctx, "wait", "--for=condition=Ready", "node/"+r.dying, "--timeout=2m")
	sleep(ctx, 10*time.Second) // client-go's former leader may work until it has noticed its loss
}

// moveToDyingNode cordons the other node meanwhile, because a new Pod there could win the election.
func (r *run) moveToDyingNode(ctx context.Context, workloads []*workload) {
	r.kubectl(ctx, "cordon", r.surviving)
	for _, w := range workloads {
		if last := r.journal.last(w.Name); last.node != r.dying {
			r.kubectl(ctx, "--namespace", namespace, "delete", "pod", last.pod)
		}
		r.await(ctx, w.Name+" to work on "+r.dying, func() bool { return r.journal.worksOn(w.Name, r.dying) })
	}
	r.kubectl(ctx, "uncordon", r.surviving)
}

func (r *run) note(format string, args ...any) {
	if r.err == nil {
		note(format, args...)
	}
}

func (r *run) await(ctx context.Context, what string, done func() bool) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for ; r.err == nil && !done(); sleep(ctx, pace) {
		if ctx.Err() != nil {
			r.err = fmt.Errorf("wait for %s: %w", what, ctx.Err())
		}
	}
}

func (r *run) kubectl(ctx context.Context, args ...string) string {
	return r.command(ctx, "", "kubectl", args...)
}

func (r *run) command(ctx context.Context, input, name string, args ...string) string {
	if r.err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	out, err := testcluster.Run(ctx, input, name, args...)
	r.err = err
	return out
}
