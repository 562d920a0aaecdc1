// Package redistest starts real Redis servers for tests.
//
// Every server listens on loopback or a Unix socket. It is ready when Start returns, and ends with
// the test, even if the test's process is killed.
package redistest

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/podlease/podlease/internal/testkit/need"
)

// TB is the part of testing.TB that a server needs. *testing.T, *testing.B and
// Ginkgo's GinkgoTB() satisfy it.
type TB interface {
	Helper()
	Cleanup(func())
	Fatalf(format string, args ...any)
	Logf(format string, args ...any)
}

var _ TB = (testing.TB)(nil)

// startTimeout limits the wait for the first answer to PING. It is long, because the machine may be
// overloaded. If the server ends, the wait ends at once.
const startTimeout = 20 * time.Second

// Backend runs a server as a process or in a container. Each method returns when it has taken
// effect.
type Backend interface {
	// Start starts the server. A later Start uses the same address.
	Start() error
	// Alive returns nil if the server can still become ready, or the reason why it cannot.
	Alive() error
	// Kill ends the server like a crash.
	Kill() error
	// Freeze stops the server without ending it, and Thaw continues it.
	Freeze() error
	Thaw() error
	// DeleteData deletes the server's data on disk. The server must not run.
	DeleteData() error
	// Owns reports whether processID belongs to this server. Another process may use the same port.
	Owns(processID int) bool
}

// Server is a Redis server under a test's control.
type Server struct {
	tb      TB
	backend Backend
	cfg     Config
	client  *redis.Client
}

// Start starts a Redis process on a free loopback port, and ends it with the test. The server
// writes nothing to disk unless an option says so.
func Start(tb TB, options ...Option) *Server {
	tb.Helper()
	cfg := NewConfig(options...)
	if test, ok := tb.(testing.TB); ok { // the benchmark is no test
		need.Program(test, cfg.Binary, "redis-server")
	}
	p, err := newProcess(&cfg)
	if err != nil {
		tb.Fatalf("redistest: %v", err)
	}
	tb.Cleanup(p.remove)
	return Run(tb, cfg, p)
}

// Cluster starts n independent Redis processes with the same options. They are the nodes of a lock,
// not a Redis Cluster.
func Cluster(tb TB, n int, options ...Option) []*Server {
	tb.Helper()
	servers := make([]*Server, n)
	for i := range servers {
		servers[i] = Start(tb, options...)
	}
	return servers
}

// Run starts a server with the given backend, and waits until it answers.
func Run(tb TB, cfg Config, backend Backend) *Server {
	tb.Helper()
	s := &Server{tb: tb, backend: backend, cfg: cfg}
	s.client = redis.NewClient(s.AdminOptions())
	tb.Cleanup(func() { _ = s.client.Close() })
	tb.Cleanup(s.Kill)
	s.start()
	return s
}

// Addr returns host:port, or the path of the socket.
func (s *Server) Addr() string { return s.cfg.Addr }

// URL returns the address for podlease's flag --redis, without credentials.
func (s *Server) URL() string {
	switch {
	case s.cfg.Unix:
		return "unix://" + s.cfg.Addr
	case s.cfg.CA != nil:
		return "rediss://" + s.cfg.Addr
	}
	return s.cfg.Addr
}

// URLs returns the URL of each server.
func URLs(servers []*Server) []string {
	urls := make([]string, len(servers))
	for i, s := range servers {
		urls[i] = s.URL()
	}
	return urls
}

// Client returns a client with all rights. The test closes it.
func (s *Server) Client() *redis.Client { return s.client }

// AdminOptions returns new options for a client with all rights.
func (s *Server) AdminOptions() *redis.Options {
	opt := &redis.Options{
		Network: "tcp", Addr: s.cfg.Addr, Username: s.cfg.Username, Password: s.cfg.Password,
		DialTimeout: 2 * time.Second, ReadTimeout: 2 * time.Second, WriteTimeout: 2 * time.Second,
		ContextTimeoutEnabled:    true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	if s.cfg.Unix {
		opt.Network = "unix"
	}
	if s.cfg.CA != nil {
		opt.TLSConfig = s.cfg.CA.ClientConfig()
	}
	return opt
}

// Kill ends the server with SIGKILL, so it saves nothing. It does nothing if the server does not
// run.
func (s *Server) Kill() { s.must("kill", s.backend.Kill()) }

// Stop saves the data to disk and ends the server. Restart can load the data.
func (s *Server) Stop() {
	s.tb.Helper()
	s.save()
	s.Kill()
}

// Restart starts the server again on the same address, and ends it first if it runs. If empty is
// true, all keys are lost. Otherwise the server keeps its keys and their expiry; a killed server
// has the keys of the last Stop or Restart.
func (s *Server) Restart(empty bool) {
	s.tb.Helper()
	if s.backend.Alive() == nil && !empty {
		s.save()
	}
	s.Kill()
	if empty {
		s.must("delete the data of", s.backend.DeleteData())
	}
	s.start()
}

// Freeze stops the server as SIGSTOP does. Connections stay open, and the kernel accepts new ones,
// but no request gets an answer.
func (s *Server) Freeze() { s.must("freeze", s.backend.Freeze()) }

// Thaw continues a frozen server. It does nothing to any other server.
func (s *Server) Thaw() { s.must("thaw", s.backend.Thaw()) }

// save writes all data to disk. It uses SAVE, which also works if the configuration disables
// persistence.
func (s *Server) save() {
	s.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	s.must("save the data of", s.client.WithTimeout(startTimeout).Save(ctx).Err())
}

func (s *Server) start() {
	s.tb.Helper()
	s.must("start", s.backend.Start())
	if s.cfg.NoWait {
		return
	}
	s.must("wait for", s.waitReady())
}

// Ready waits until the server answers.
func (s *Server) Ready() {
	s.tb.Helper()
	s.must("wait for", s.waitReady())
}

func (s *Server) waitReady() error {
	// Use a new client: the pool of s.client may contain connections from before a restart.
	client := redis.NewClient(s.AdminOptions())
	defer client.Close()
	deadline := time.Now().Add(startTimeout)
	for {
		err := s.ping(client)
		if err == nil {
			return nil
		}
		if ended := s.backend.Alive(); ended != nil {
			return ended
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s did not answer within %v: %w", s.cfg.Addr, startTimeout, err)
		}
		time.Sleep(2 * time.Millisecond) // limits the rate of requests
	}
}

func (s *Server) ping(client *redis.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	// After a refused connection, go-redis would rest for longer than the server needs to start.
	conn, err := new(net.Dialer).DialContext(ctx, client.Options().Network, s.cfg.Addr)
	if err != nil {
		return err
	}
	_ = conn.Close()

	if err := client.Ping(ctx).Err(); err != nil {
		return err
	}

	info, err := client.InfoMap(ctx, "server").Result()
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(info["Server"]["process_id"])
	if err != nil {
		return fmt.Errorf("read process_id: %w", err)
	}
	if !s.backend.Owns(pid) {
		return fmt.Errorf("another process (%d) answers at %s", pid, s.cfg.Addr)
	}
	return nil
}

func (s *Server) must(action string, err error) {
	s.tb.Helper()
	if err != nil {
		s.tb.Fatalf("redistest: %s redis at %s: %v", action, s.cfg.Addr, err)
	}
}
