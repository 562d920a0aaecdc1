package faults_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// lastingFault is a fault that no retry cures.
type lastingFault struct {
	name     string
	config   []string               // of each server, from its start
	begin    func(*meteredWorkload) // may be nil
	commands []string               // for each server, after begin
}

var lastingFaults = []lastingFault{
	{name: "the holder's app does not listen"},
	{name: "all Pods are paused", begin: func(w *meteredWorkload) {
		for _, pod := range w.pods {
			pod.Post("/v1/pause")
		}
	}},
	{name: "two servers are down", begin: func(w *meteredWorkload) {
		w.servers[1].Kill()
		w.servers[2].Kill()
		w.servers = w.servers[:1]
	}},
	{name: "the password is wrong", commands: []string{"ACL SETUSER " + user + " resetpass >other", disconnectUser}},
	{name: "the certificate is not trusted", commands: []string{disconnectUser}, begin: func(w *meteredWorkload) {
		Expect(os.Rename(redistest.NewCA(GinkgoTB()).File, w.ca.File)).To(Succeed())
	}},
	{
		name: "the client has no certificate", commands: []string{"CONFIG SET tls-auth-clients yes", disconnectUser},
		config: []string{"tls-protocols TLSv1.2"}, // a link may lose the later alert of TLS 1.3
	},
	{name: "the user has no rights", commands: []string{"ACL SETUSER " + user + " resetkeys resetchannels"}},
	{name: "the servers lack SUBSCRIBE", config: []string{`rename-command SUBSCRIBE ""`}},
	{name: "the servers are out of memory", commands: []string{outOfMemory, disconnectUser}},
	{name: "the servers refuse writes", commands: []string{"CONFIG SET min-replicas-to-write 1"}},
}

// All faults run at the same time, because each needs a minute. A busy machine only lowers the counts.
var _ = It("A fault that lasts costs Redis few scripts and few TLS handshakes", func(ctx SpecContext) {
	const settling, counting = 30 * time.Second, 30 * time.Second
	const maxScripts, maxHandshakes = 2, 0.2 // per second, Pod and server

	workloads := make([]*meteredWorkload, len(lastingFaults))
	for i, f := range lastingFaults {
		w := startMeteredWorkload(f.config)
		if f.begin != nil {
			f.begin(w)
		}
		for _, server := range w.servers {
			Expect(send(ctx, server.Client().Pipelined, f.commands)).To(Succeed(), f.name)
		}
		workloads[i] = w
	}
	time.Sleep(settling)

	before := make([]usage, len(workloads))
	for i, w := range workloads {
		before[i] = w.usage(ctx)
	}
	time.Sleep(counting)

	var costly []string
	for i, w := range workloads {
		after := w.usage(ctx)
		seconds := after.at.Sub(before[i].at).Seconds() * float64(len(w.pods)*len(w.servers))
		scripts := float64(after.scripts-before[i].scripts) / seconds
		handshakes := float64(after.handshakes-before[i].handshakes) / seconds
		result := fmt.Sprintf("%s: %.1f scripts/s, %.2f handshakes/s", lastingFaults[i].name, scripts, handshakes)
		AddReportEntry(result, ReportEntryVisibilityFailureOrVerbose)
		if scripts > maxScripts || handshakes > maxHandshakes {
			costly = append(costly, result)
		}
		Expect(scripts+handshakes).To(BeNumerically(">", 0), "the Pods have given up: %s", result)
	}
	Expect(costly).To(BeEmpty(), "want at most %v scripts and %v handshakes", maxScripts, maxHandshakes)
}, SpecTimeout(2*behaviour.Timeout))

// meteredWorkload is two Pods on three servers with TLS. They have no app, so a client waits in each.
type meteredWorkload struct {
	ca      *redistest.CA
	servers []*redistest.Server
	links   []*link.Link // by server
	pods    []*forwardtest.Pod
}

func startMeteredWorkload(config []string) *meteredWorkload {
	tb := GinkgoTB()
	w := &meteredWorkload{ca: redistest.NewCA(tb)}
	w.servers = redistest.Cluster(tb, 3, redistest.WithTLS(w.ca), redistest.WithConfig(config...),
		redistest.WithUser(user, password, "+@all ~* &*"))
	workload := &forwardtest.Workload{
		TB: tb, Sidecar: program, Forwarder: forwarderProgram, Port: forwardtest.NewPort(tb, "http"),
		ForwarderArgs: []string{"--max-wait=10m"},
		SidecarArgs: []string{
			sidecartest.ProductTimes, "--node-timeout=1s", "--tls-ca-file=" + w.ca.File,
			"--username=" + user, "--password-file=" + sidecartest.File(tb, password),
		},
	}
	for _, server := range w.servers {
		l := link.Start(tb, server.Addr())
		w.links = append(w.links, l)
		workload.Redis = append(workload.Redis, "rediss://"+l.Addr())
	}

	w.pods = []*forwardtest.Pod{workload.Start("127.0.0.1", "active"), workload.Start("127.0.0.2", "held-by-other")}
	for _, pod := range w.pods {
		client, err := forwardtest.Dial(pod.Addr(workload.Port.Listen))
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(client.Close)
	}
	return w
}

// usage is what a workload has cost its running servers until a time.
type usage struct {
	at                  time.Time
	scripts, handshakes int
}

var scriptCalls = regexp.MustCompile(`cmdstat_eval(?:sha)?:calls=(\d+).*rejected_calls=(\d+)`)

func (w *meteredWorkload) usage(ctx context.Context) usage {
	u := usage{at: time.Now()}
	for i, server := range w.servers {
		u.handshakes += w.links[i].Handshakes()
		stats, err := server.Client().Info(ctx, "commandstats").Result()
		Expect(err).NotTo(HaveOccurred())
		for _, match := range scriptCalls.FindAllStringSubmatch(stats, -1) {
			run, _ := strconv.Atoi(match[1])
			rejected, _ := strconv.Atoi(match[2])
			u.scripts += run + rejected
		}
	}
	return u
}
