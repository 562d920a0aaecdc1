package admission_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/accept"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// fakeService forwards connections to the replicas of the controller, as a Service does.
type fakeService struct {
	listener net.Listener
	next     atomic.Uint64

	mu       sync.Mutex
	replicas []*replica
}

func newFakeService() *fakeService {
	GinkgoHelper()
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
	Expect(err).NotTo(HaveOccurred())
	s := &fakeService{listener: l}
	go accept.Each(l, func(c net.Conn) { go s.forward(c) })
	DeferCleanup(l.Close)
	return s
}

func (s *fakeService) forward(client net.Conn) {
	defer client.Close()
	server := s.dial()
	if server == nil {
		return
	}
	defer server.Close()
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.(*net.TCPConn).CloseWrite()
	}()
	_, _ = io.Copy(client, server)
}

func (s *fakeService) add(r *replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replicas = append(s.replicas, r)
}

func (s *fakeService) all() []*replica {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.replicas)
}

// dial connects to the next replica that is an endpoint of the Service. It returns nil if there is
// none.
func (s *fakeService) dial() net.Conn {
	n, all := int(s.next.Add(1)), s.all()
	for i := range all {
		r := all[(n+i)%len(all)]
		if !r.endpoint.Load() {
			continue
		}
		if conn, err := (&net.Dialer{}).DialContext(context.Background(), "tcp", r.webhookAddr()); err == nil {
			return conn
		}
	}
	return nil
}

// replica is a controller process.
type replica struct {
	process                  *child.Process
	webhook, health, metrics int         // ports
	endpoint                 atomic.Bool // whether the Service sends connections to it
}

// startReplica starts a controller with the token of its ServiceAccount, and waits until it is
// ready.
func startReplica(ctx context.Context, flags ...string) *replica {
	GinkgoHelper()
	r := launchReplica(token(ctx, system, "podlease-controller", nil), flags...)
	Eventually(r.ready).WithContext(ctx).Should(Succeed(), r.process.Output)
	r.endpoint.Store(true)
	return r
}

// launchReplica starts a controller, and needs no API server for that.
func launchReplica(token string, flags ...string) *replica {
	GinkgoHelper()
	r := &replica{}
	for _, p := range []*int{&r.webhook, &r.health, &r.metrics} {
		var err error
		*p, err = child.FreePort()
		Expect(err).NotTo(HaveOccurred())
	}
	args := append([]string{
		"--config=" + controllerConfig(), "--namespace=" + system,
		"--kubeconfig=" + sidecartest.File(GinkgoTB(), server.Kubeconfig("token: "+token)),
		"--webhook-listen=" + r.webhookAddr(),
		"--health-listen=127.0.0.1:" + strconv.Itoa(r.health),
		"--metrics-listen=127.0.0.1:" + strconv.Itoa(r.metrics),
		"--certificate-interval=200ms", "--drain=1s",
	}, flags...)
	cmd := exec.CommandContext(context.Background(), program, args...)
	cmd.Env = []string{"GOMEMLIMIT=64MiB"} // as in the chart
	if len(replicas)%2 == 0 {              // so both kinds issue certificates, serve the webhooks and lead
		cmd.Env = append(cmd.Env, "GODEBUG=fips140=only")
	}
	var err error
	r.process, err = child.Start(cmd)
	Expect(err).NotTo(HaveOccurred())
	replicas = append(replicas, r)
	service.add(r)
	return r
}

// startReplicas starts the usual two replicas.
func startReplicas(ctx context.Context) {
	GinkgoHelper()
	for range 2 {
		startReplica(ctx)
	}
}

func runningReplicas() []*replica {
	return slices.DeleteFunc(slices.Clone(replicas), func(r *replica) bool { return r.process.Ended() != nil })
}

// stopReplicas stops all replicas that are not in except.
func stopReplicas(except ...*replica) {
	GinkgoHelper()
	for _, r := range runningReplicas() {
		if !slices.Contains(except, r) {
			r.stop()
		}
	}
}

func (r *replica) webhookAddr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(r.webhook)) }

func (r *replica) ready(ctx context.Context) error {
	if r.process.Ended() != nil {
		return StopTrying("the controller ended: " + r.process.Output())
	}
	_, err := get(ctx, fmt.Sprintf("http://127.0.0.1:%d/readyz?verbose", r.health))
	return err
}

// readMetrics returns the text of the replica's metrics.
func (r *replica) readMetrics(ctx context.Context) string {
	GinkgoHelper()
	text, err := get(ctx, fmt.Sprintf("http://127.0.0.1:%d/metrics", r.metrics))
	Expect(err).NotTo(HaveOccurred())
	return text
}

// certificate returns the certificate that the replica serves.
func (r *replica) certificate(ctx context.Context) ([]byte, error) {
	return kubetest.ServedCertificate(ctx, r.webhookAddr())
}

// stop ends a replica as Kubernetes does: the Service removes the endpoint, and then the
// kubelet sends SIGTERM.
func (r *replica) stop() {
	GinkgoHelper()
	r.endpoint.Store(false)
	Expect(r.process.Signal(syscall.SIGTERM)).To(Succeed())
	Eventually(r.process.Done()).Should(BeClosed())
	Expect(r.process.Ended().ExitCode()).To(BeZero(), r.process.Output())
}

func get(ctx context.Context, url string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}
