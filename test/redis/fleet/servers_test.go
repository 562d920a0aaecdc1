package fleet_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/release"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

// TestServers checks that waiting clients do not delay the elections after a stall.
func TestServers(t *testing.T) {
	tree := source(t)
	q := startQuorum(t, tree, withTLS)
	s := newService(t, tree, q)
	f := startFleet(t, q, sidecars(60), s.startPod)
	q.limitCPU(24)

	t.Log("without clients:")
	without := f.recoverFromStall(t)

	t.Log("with clients:")
	s.startClients()
	await(t, "the apps answer", time.Second, func() bool { return int(s.answers.Load()) >= len(s.pods) })
	with := f.recoverFromStall(t)

	const aim = 5 * time.Second
	if delay := with - without; delay > aim {
		t.Errorf("clients delay the recovery by %.1f s, want at most %v", delay.Seconds(), aim)
	}
}

// service has Pods of the mode server, and their clients.
type service struct {
	t        *testing.T
	quorum   *quorum
	template forwardtest.Workload
	guard    sidecartest.Program
	lastIP   netip.Addr
	pods     []*forwardtest.Pod
	answers  atomic.Int32
}

func newService(t *testing.T, tree release.Tree, q *quorum) *service {
	return &service{
		t: t, quorum: q, guard: build(t, tree, "podlease-exec"), lastIP: netip.MustParseAddr("127.0.1.0"),
		template: forwardtest.Workload{
			TB: withoutLogs{t}, Redis: q.urls(), Port: forwardtest.NewPort(t, "http"),
			Sidecar: build(t, tree, "podlease-sidecar"), Forwarder: build(t, tree, "podlease-forwarder"),
		},
	}
}

// startPod starts a sidecar, a forwarder and podlease exec. This process answers for the command.
func (s *service) startPod(lock, _ string) candidate {
	workload := s.template
	workload.SidecarArgs = append(s.quorum.sidecarFlags(password),
		"--lock="+lock, "--require-command", "--grace-period=30s")
	s.lastIP = s.lastIP.Next()
	pod := workload.Start(s.lastIP.String(), "no-command")
	s.pods = append(s.pods, pod)
	pod.Serve(func(conn *net.TCPConn) {
		_, _ = io.WriteString(conn, "hello")
		_ = conn.Close()
	})

	guard, err := child.Start(exec.Command(string(s.guard), "exec", "--sidecar=http://"+pod.Sidecar.Addr,
		"--sidecar-control=http://"+pod.Sidecar.Control, "--", "sleep", "3600"))
	check(s.t, err)
	s.t.Cleanup(func() { _ = guard.Kill() })
	return func() string { return termOf(s.t, pod.Sidecar) }
}

// startClients sends each Pod a client every 3 s, until the test ends.
func (s *service) startClients() {
	ctx := s.t.Context()
	var clients sync.WaitGroup
	s.t.Cleanup(clients.Wait)
	clients.Go(func() {
		turns := time.Tick(3 * time.Second / time.Duration(len(s.pods)))
		for i := 0; ctx.Err() == nil; i++ {
			pod := s.pods[i%len(s.pods)]
			clients.Go(func() { s.visit(ctx, pod) })
			<-turns
		}
	})
}

// visit waits for the app's answer. Like a Service, it skips a Pod that is not Ready.
func (s *service) visit(ctx context.Context, pod *forwardtest.Pod) {
	if ready, err := pod.Sidecar.Get(ctx, "/readyz"); err != nil || ready.Status != http.StatusOK {
		return
	}
	conn, err := forwardtest.Dial(pod.Addr(s.template.Port.Listen))
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if answer, _ := io.ReadAll(conn); len(answer) > 0 {
		s.answers.Add(1)
	}
}
