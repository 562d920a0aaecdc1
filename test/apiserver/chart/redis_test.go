package chart_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/cmdline/settings/nodes"
	"github.com/podlease/podlease/internal/controller/webhook/certificates"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

const (
	secret = "secret"
	users  = "user default off\nuser podlease on >" + secret + " " + redistest.MinimalRights + "\n" +
		"user admin on >" + secret + " ~* &* +@all\n"
	// patience limits each wait. It is long, because the machine may be overloaded.
	patience = time.Minute
)

// redisPod is the container of a Redis Pod: the chart's arguments, on ports and in folders of the
// test.
type redisPod struct {
	*child.Process
	*testing.T
	container corev1.Container
	here      *strings.Replacer // from paths and ports in the container to those of the test
}

// startRedis renders the chart and starts one of its Redis nodes. files has the contents of mounted
// files.
func startRedis(t *testing.T, files map[string][]byte, values ...string) *redisPod {
	t.Helper()
	p := &redisPod{T: t, container: redisContainer(t, values...)}
	dir := t.TempDir()
	var moved []string
	for _, m := range p.container.VolumeMounts {
		moved = append(moved, m.MountPath, filepath.Join(dir, m.Name))
		if err := os.Mkdir(filepath.Join(dir, m.Name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, port := range p.container.Ports {
		free, err := child.FreePort()
		if err != nil {
			t.Fatal(err)
		}
		moved = append(moved, strconv.Itoa(int(port.ContainerPort)), strconv.Itoa(free))
	}
	p.here = strings.NewReplacer(moved...)
	put(t, p.here.Replace("/etc/redis-acl/users.acl"), users)
	if rendered := template(t, values...); files["/etc/redis-tls/tls.crt"] == nil && nodeCertificate.Match(rendered) {
		certificate, _ := issueCertificate(t, rendered)
		for path, content := range certificate {
			put(t, p.here.Replace(path), string(content))
		}
	}
	for path, content := range files {
		put(t, p.here.Replace(path), string(content))
	}
	var err error
	p.Process, err = child.Start(p.command(slices.Concat(p.container.Command, p.container.Args,
		[]string{"--bind", "127.0.0.1"})))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Kill() })
	for {
		conn, err := p.connect(p.container.Ports[0].ContainerPort)
		if err == nil {
			_ = conn.Close()
			return p
		}
		if p.Ended() != nil {
			t.Fatalf("redis-server did not start: %s", p.Output())
		}
		time.Sleep(10 * time.Millisecond) // limits the rate of attempts
	}
}

// connect connects to a port of the container.
func (p *redisPod) connect(port int32) (net.Conn, error) {
	address := net.JoinHostPort("127.0.0.1", p.here.Replace(strconv.Itoa(int(port))))
	conn, err := (&net.Dialer{Timeout: patience}).DialContext(p.Context(), "tcp", address)
	if err == nil {
		p.Cleanup(func() { _ = conn.Close() })
	}
	return conn, err
}

func redisContainer(t *testing.T, values ...string) corev1.Container {
	t.Helper()
	for _, text := range separator.Split(string(template(t, values...)), -1) {
		var set appsv1.StatefulSet
		if err := yaml.Unmarshal([]byte(text), &set); err == nil && set.Kind == "StatefulSet" {
			return set.Spec.Template.Spec.Containers[0]
		}
	}
	t.Fatal("the chart has no StatefulSet")
	return corev1.Container{}
}

func (p *redisPod) command(words []string) *exec.Cmd {
	args := make([]string, len(words))
	for i, word := range words {
		args[i] = p.here.Replace(word)
	}
	return exec.CommandContext(context.Background(), args[0], args[1:]...)
}

// probe runs the liveness probe once, as a kubelet does. env replaces variables of this process.
func (p *redisPod) probe(env ...string) error {
	limit := time.Duration(p.container.LivenessProbe.TimeoutSeconds) * time.Second
	ctx, cancel := context.WithTimeout(p.Context(), limit)
	defer cancel()
	words := p.command(p.container.LivenessProbe.Exec.Command).Args
	cmd := exec.CommandContext(ctx, "env", slices.Concat(env, words)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// restart returns an error if a kubelet would restart the node.
func (p *redisPod) restart() (err error) {
	for range p.container.LivenessProbe.FailureThreshold {
		if err = p.probe(); err == nil {
			return nil
		}
	}
	return err
}

func (p *redisPod) address() string { return p.here.Replace("127.0.0.1:6379") }

// peak returns the most memory that the server has had, in bytes.
func (p *redisPod) peak() int64 {
	p.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		p.Fatal(err)
	}
	_, after, _ := strings.Cut(string(status), "VmHWM:")
	kilobytes, err := strconv.ParseInt(strings.Fields(after)[0], 10, 64)
	if err != nil {
		p.Fatal(err)
	}
	return kilobytes << 10
}

// client is a hostile connection. It has the rights of a sidecar.
type client struct {
	net.Conn
	replies *bufio.Reader
}

// dial returns an error if the server refuses the connection.
func (p *redisPod) dial() (*client, error) {
	conn, err := p.connect(6379)
	if err != nil {
		return nil, err
	}
	c := &client{Conn: conn, replies: bufio.NewReaderSize(conn, 16)}
	return c, c.do("AUTH", "podlease", secret)
}

// send writes a command, and does not wait for the reply.
func (c *client) send(words ...string) error {
	_ = c.SetWriteDeadline(time.Now().Add(time.Second)) // a client that does not read cannot write forever
	_, err := io.WriteString(c, request(words...))
	return err
}

func request(words ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b.String()
}

// do sends a command, and returns an error if the reply is one.
func (c *client) do(words ...string) error {
	if err := c.send(words...); err != nil {
		return err
	}
	_ = c.SetReadDeadline(time.Now().Add(patience))
	line, err := c.replies.ReadString('\n')
	if err == nil && strings.HasPrefix(line, "-") {
		err = errors.New(strings.TrimSpace(line))
	}
	return err
}

// hold acquires a lock and renews it often. next waits for a renewal.
func (p *redisPod) hold(node redisnode.Config) (next func()) {
	p.Helper()
	node.NodeTimeout = patience
	node.Credentials = func(context.Context) (user, password string, err error) { return "podlease", secret, nil }
	n, err := redisnode.New(node)
	if err != nil {
		p.Fatal(err)
	}
	p.Cleanup(func() { _ = n.Close() })
	renewals := make(chan redlock.Result)
	locker, err := redlock.New([]redlock.Node{n}, redlock.Options{
		TTL: 100 * patience, RenewInterval: 50 * time.Millisecond, NodeTimeout: patience, KeyPrefix: "podlease:",
		Identity: "holder", Quarantine: redlock.Off, StopBudget: redlock.Off,
		OnRound: func(r redlock.Round) {
			select {
			case renewals <- r.Result:
			default:
			}
		},
	})
	if err != nil {
		p.Fatal(err)
	}
	p.Cleanup(locker.Close)
	ctx, cancel := context.WithTimeout(p.Context(), patience)
	defer cancel()
	lease, err := locker.Acquire(ctx, "orders")
	if err != nil {
		p.Fatal(err)
	}
	go func() { _ = lease.Keep(p.Context()) }()
	return func() {
		p.Helper()
		select {
		case result := <-renewals:
			if result != redlock.ResultWon {
				p.Fatalf("the holder lost its lock: %s", result)
			}
		case <-time.After(patience):
			p.Fatal("the holder cannot renew its lock")
		}
	}
}

// Clients with the rights of a sidecar use as much memory as they can. The node must keep the lock,
// serve its holder, and stay below the memory limit of its container.
func TestNoClientCanEvictALockOrExceedTheMemoryOfARedisNode(t *testing.T) {
	t.Parallel()
	p := startRedis(t, nil)
	renewal := p.hold(redisnode.Config{Address: p.address()})
	limit := p.container.Resources.Limits.Memory().Value()
	for _, flood := range []struct {
		name string
		run  func(*redisPod) error
	}{
		{"subscriptions", (*redisPod).subscribe}, // Redis 8 refuses them when it is full
		{"big values", (*redisPod).fill},         // early, because they stay
		{"big queries", (*redisPod).sendBigQueries},
		{"slow subscribers", (*redisPod).publishToAll},
		{"unread replies", (*redisPod).leaveRepliesUnread},
		{"idle connections", (*redisPod).connectOften},
	} {
		if err := flood.run(p); err != nil {
			t.Fatalf("%s: %v", flood.name, err)
		}
		renewal()
		if err := p.restart(); err != nil {
			t.Fatalf("%s: the kubelet would restart the node: %v", flood.name, err)
		}
		t.Logf("%s: peak %d MiB of %d", flood.name, p.peak()>>20, limit>>20)
		if p.peak() > limit {
			t.Errorf("%s: the node used %d MiB, and its limit is %d", flood.name, p.peak()>>20, limit>>20)
		}
	}
}

const (
	crowd = 200 // clients
	large = 1 << 20
)

// subscribe opens subscriptions that read no message.
func (p *redisPod) subscribe() error {
	for range crowd {
		c, err := p.dial()
		if err != nil {
			return err
		}
		if err := c.do("SUBSCRIBE", "podlease:notices"); err != nil {
			return err
		}
	}
	return nil
}

func (p *redisPod) publishToAll() error {
	publisher, err := p.dial()
	if err != nil {
		return err
	}
	for range 400 {
		if err := publisher.do("PUBLISH", "podlease:notices", strings.Repeat("x", large/64)); err != nil {
			return err
		}
	}
	return nil
}

func (p *redisPod) leaveRepliesUnread() error {
	for range crowd {
		c, err := p.dial()
		if err != nil {
			return err
		}
		for range 3 {
			_ = c.send("GET", "podlease:0") // fails once the server has closed the connection
		}
	}
	return nil
}

func (p *redisPod) sendBigQueries() error {
	unfinished := request("SET", "podlease:0", strings.Repeat("x", large))
	unfinished = unfinished[:len(unfinished)-100]
	for range crowd {
		c, err := p.dial()
		if err != nil {
			return err
		}
		_ = c.SetWriteDeadline(time.Now().Add(patience))
		_, _ = io.WriteString(c, unfinished) // the server may close any of these connections
	}
	return nil
}

// fill writes keys until the node refuses more.
func (p *redisPod) fill() error {
	c, err := p.dial()
	for n := 0; err == nil && n < crowd; n++ {
		err = c.do("SET", fmt.Sprintf("podlease:%d", n), strings.Repeat("x", large-1000))
	}
	switch {
	case err == nil:
		return errors.New("the node stores any number of keys")
	case !strings.Contains(err.Error(), "OOM"):
		return fmt.Errorf("want an error because the memory is full: %w", err)
	}
	return nil
}

// connectOften opens connections until the node refuses more.
func (p *redisPod) connectOften() error {
	for range 10 * crowd {
		if _, err := p.dial(); err != nil {
			return nil //nolint:nilerr // the refusal that the test waits for
		}
	}
	return errors.New("the node accepts any number of connections")
}

// Redis ignores SIGTERM while a script runs, and replies to other clients after a while, with an
// error.
func TestTheLivenessProbeFailsWhileAScriptLoops(t *testing.T) {
	t.Parallel()
	p := startRedis(t, nil, withoutTLS) // with TLS, the same command gets more time
	c, err := p.dial()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.send("EVAL", "while true do end", "0"); err != nil {
		t.Fatal(err)
	}
	probe := p.container.LivenessProbe
	for range probe.FailureThreshold {
		if p.probe() == nil {
			t.Error("the probe succeeds")
		}
	}
	took := probe.FailureThreshold*probe.PeriodSeconds + probe.TimeoutSeconds + int32(*probe.TerminationGracePeriodSeconds)
	if took > 20 {
		t.Errorf("the kubelet restarts the node after up to %d s, want 20 s", took)
	}
}

// The handshakes of 400 sidecars delay a server with 50m by half a minute, at each of its ports.
func TestTheDefaultLivenessProbeWaitsBehindHandshakes(t *testing.T) {
	t.Parallel()
	probe := redisContainer(t).LivenessProbe
	if waits := probe.FailureThreshold * probe.TimeoutSeconds; waits < 180 {
		t.Errorf("the kubelet restarts a busy node after %d s, want 3 minutes", waits)
	}
}

const withoutTLS = "quorums.default.deploy.tls.enabled=false"

var (
	onlyTLS         = []string{"quorums.default.deploy.tls.enabled=true", "quorums.default.deploy.tls.only=true"}
	nodeAddress     = regexp.MustCompile(`rediss://[a-z0-9.-]+:6380`)
	nodeCertificate = regexp.MustCompile(`certificate: (\{.*\})`)
)

// issueCertificate issues a certificate as the controller does with the rendered configuration. It
// returns the files for the node, and the authorities for sidecars.
func issueCertificate(t *testing.T, rendered []byte) (files map[string][]byte, authorities []byte) {
	t.Helper()
	var config struct {
		SecretName string
		DNSNames   []string
	}
	if err := json.Unmarshal(nodeCertificate.FindSubmatch(rendered)[1], &config); err != nil {
		t.Fatal(err)
	}
	key := types.NamespacedName{Namespace: namespace, Name: config.SecretName}
	keeper := certificates.Renewer{
		Client: fake.NewClientBuilder().WithScheme(scheme.Scheme).Build(), Secret: key, Names: config.DNSNames,
		Lifetimes: certificates.RedisLifetimes,
	}
	authorities, err := keeper.Issue(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	var issued corev1.Secret
	if err := keeper.Client.Get(t.Context(), key, &issued); err != nil {
		t.Fatal(err)
	}
	files = map[string][]byte{}
	for _, name := range []string{"tls.crt", "tls.key"} {
		files["/etc/redis-tls/"+name] = issued.Data[name]
	}
	return files, authorities
}

// The controller issues the certificate, and a sidecar verifies it with ca.crt and the node's
// address.
func TestSidecarsUseTLSWithDeployedNodes(t *testing.T) {
	t.Parallel()
	t.Run("by default", func(t *testing.T) { holdWithTLS(t) })
	t.Run("with tls.only", func(t *testing.T) { holdWithTLS(t, onlyTLS...) })
}

func holdWithTLS(t *testing.T, values ...string) {
	t.Parallel()
	rendered := template(t, values...)
	address := string(nodeAddress.Find(rendered))
	if address == "" {
		t.Fatal("sidecars get no address with TLS")
	}
	files, authorities := issueCertificate(t, rendered)
	p := startRedis(t, files, values...)
	var sidecar nodes.Settings
	flags := settings.NewFlags("sidecar")
	sidecar.AddFlags(flags)
	args := []string{"--redis", address, "--tls-ca-file", sidecartest.File(t, string(authorities))}
	if err := flags.Parse(args, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := sidecar.Complete(flags); err != nil {
		t.Fatal(err)
	}
	renewal := p.hold(redisnode.Config{
		Address: address,
		TLS:     func() (*tls.Config, error) { return sidecar.TLS.Config(sidecar.Nodes[0]) },
		Dial:    func(context.Context, string, string) (net.Conn, error) { return p.connect(6380) },
	})
	for range 2000 { // more than the node accepts
		if _, err := p.connect(6380); err != nil {
			t.Fatal(err)
		}
	}
	renewal()
	if err := p.restart(); err != nil {
		t.Errorf("the kubelet would restart a node that has too many clients: %v", err)
	}
}

// With TLS, the probe waits behind the handshakes of all sidecars.
func TestTheLivenessProbeWithTLSWaitsForASlowNodeButNotForever(t *testing.T) {
	t.Parallel()
	p := startRedis(t, nil, onlyTLS...)
	// The probe's time runs faster here, so that the test does not take minutes.
	const speed = 90
	script := &p.container.LivenessProbe.Exec.Command[2]
	var seconds int32
	if _, err := fmt.Sscanf(*script, "timeout %d", &seconds); err != nil {
		t.Fatal(err)
	}
	if limit := p.container.LivenessProbe.TimeoutSeconds; limit <= seconds {
		t.Errorf("the kubelet ends the probe after %d s, want more than the probe's own %d s", limit, seconds)
	}
	*script = strings.Replace(*script, fmt.Sprint(seconds), fmt.Sprint(float64(seconds)/speed), 1)
	if err := p.Freeze(); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	if p.restart() == nil {
		t.Error("the kubelet would not restart a node that does not reply")
	}
	if waited := speed * time.Since(start); waited < 3*time.Minute {
		t.Errorf("the kubelet would restart a slow node after %v, want 3 minutes", waited)
	}
	busyBox := t.TempDir()
	if err := os.Symlink(program(t, "busybox"), filepath.Join(busyBox, "timeout")); err != nil {
		t.Fatal(err)
	}
	if p.probe("PATH="+busyBox+":"+os.Getenv("PATH")) == nil {
		t.Error("with the timeout of BusyBox, the probe accepts a node that does not reply")
	}
}

// Each version of Redis has its own RDB format, and an older one does not start with a newer file.
func TestAVolumeHasNoFileThatPreventsARollback(t *testing.T) {
	p := startRedis(t, nil, "quorums.default.deploy.persistence.enabled=true")
	if err := p.restart(); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(p.here.Replace("/data/appendonlydir/*.base.*"))
	if err != nil || len(files) != 1 || filepath.Ext(files[0]) != ".aof" {
		t.Errorf("the node's base files are %v, want one in the format AOF; error: %v", files, err)
	}
}
