// Package rediscontainer starts Redis in containers. It has the same interface as redistest, which
// starts processes.
package rediscontainer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/redistest"
)

// timeout bounds one request to the Docker daemon.
const timeout = 2 * time.Minute

// port is the server's port in its container.
const port = 6379

// Available returns why containers cannot run, or nil.
func Available(ctx context.Context) error {
	docker, err := testcontainers.NewDockerClientWithOpts(ctx)
	if err != nil {
		return fmt.Errorf("no Docker daemon answers: %w: run the tests with hack/with-docker", err)
	}
	return docker.Close()
}

// Cluster starts n independent Redis containers with the same options.
func Cluster(tb redistest.TB, n int, options ...redistest.Option) []*redistest.Server {
	tb.Helper()
	servers := make([]*redistest.Server, n)
	for i := range servers {
		servers[i] = Start(tb, options...)
	}
	return servers
}

// Start starts Redis in a container, and removes it after the test. The server is available at a
// port of the loopback interface.
func Start(tb redistest.TB, options ...redistest.Option) *redistest.Server {
	tb.Helper()
	b, cfg, err := newBackend(redistest.NewConfig(options...))
	if err != nil {
		tb.Fatalf("rediscontainer: %v", err)
	}
	tb.Cleanup(func() {
		if err := errors.Join(b.DeleteData(), b.docker.Close()); err != nil {
			tb.Logf("rediscontainer: %v", err)
		}
	})
	return redistest.Run(tb, cfg, b)
}

// containerBackend runs a server in a container. It creates a new container to delete the data.
type containerBackend struct {
	docker *client.Client
	image  string
	config string // the server's configuration file
	port   int    // on the loopback interface

	container testcontainers.Container // nil until Start
}

func newBackend(cfg redistest.Config) (*containerBackend, redistest.Config, error) {
	if cfg.Unix || cfg.CA != nil {
		return nil, cfg, errors.New("a container supports neither Unix sockets nor TLS: use redistest.Start")
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	docker, err := testcontainers.NewDockerClientWithOpts(ctx)
	if err != nil {
		return nil, cfg, err
	}
	b := &containerBackend{docker: docker.Client}
	if b.image, err = image(ctx, b.docker); err != nil {
		return nil, cfg, errors.Join(err, docker.Close())
	}
	if b.port, err = portOf(cfg); err != nil {
		return nil, cfg, errors.Join(err, docker.Close())
	}
	cfg.Addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(b.port))
	b.config, err = cfg.File("0.0.0.0", port, "/data")
	return b, cfg, err
}

// At publishes the server at this address of the loopback interface, for clients that start first.
func At(addr string) redistest.Option { return func(c *redistest.Config) { c.Addr = addr } }

func portOf(cfg redistest.Config) (int, error) {
	if cfg.Addr == "" {
		return child.FreePort()
	}
	addr, err := netip.ParseAddrPort(cfg.Addr)
	return int(addr.Port()), err
}

// Start implements redistest.Backend.
func (b *containerBackend) Start() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if b.container != nil {
		_, err := b.docker.ContainerStart(ctx, b.container.GetContainerID(), client.ContainerStartOptions{})
		return err
	}
	published := network.MustParsePort(strconv.Itoa(port) + "/tcp")
	c, err := testcontainers.GenericContainer(ctx, testcontainers.GenericContainerRequest{
		Started: true,
		ContainerRequest: testcontainers.ContainerRequest{
			Image:        b.image,
			Entrypoint:   []string{"redis-server", "/redis.conf"},
			ExposedPorts: []string{published.String()},
			Files: []testcontainers.ContainerFile{{
				Reader: strings.NewReader(b.config), ContainerFilePath: "/redis.conf", FileMode: 0o644,
			}},
			HostConfigModifier: func(h *container.HostConfig) {
				address := network.PortBinding{HostIP: netip.MustParseAddr("127.0.0.1"), HostPort: strconv.Itoa(b.port)}
				h.PortBindings = network.PortMap{published: {address}}
			},
		},
	})
	b.container = c
	return err
}

// Alive implements redistest.Backend.
func (b *containerBackend) Alive() error {
	if b.container == nil {
		return errors.New("the container was not started")
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	state, err := b.container.State(ctx)
	if err != nil {
		return err
	}
	if !state.Running {
		return fmt.Errorf("the container ended with code %d: %s", state.ExitCode, state.Error)
	}
	return nil
}

// Kill implements redistest.Backend.
func (b *containerBackend) Kill() error {
	if b.Alive() != nil {
		return nil // it has ended already
	}
	if err := b.Thaw(); err != nil { // signals do not reach a paused container
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	id := b.container.GetContainerID()
	wait := b.docker.ContainerWait(ctx, id, client.ContainerWaitOptions{Condition: container.WaitConditionNotRunning})
	if _, err := b.docker.ContainerKill(ctx, id, client.ContainerKillOptions{Signal: "SIGKILL"}); err != nil {
		return err
	}
	select {
	case <-wait.Result:
		return nil
	case err := <-wait.Error:
		return err
	}
}

// Freeze implements redistest.Backend.
func (b *containerBackend) Freeze() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := b.docker.ContainerPause(ctx, b.container.GetContainerID(), client.ContainerPauseOptions{})
	return err
}

// Thaw implements redistest.Backend.
func (b *containerBackend) Thaw() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	state, err := b.container.State(ctx)
	if err != nil || !state.Paused {
		return err
	}
	_, err = b.docker.ContainerUnpause(ctx, b.container.GetContainerID(), client.ContainerUnpauseOptions{})
	return err
}

// DeleteData implements redistest.Backend.
func (b *containerBackend) DeleteData() error {
	if b.container == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := b.container.Terminate(ctx)
	b.container = nil
	return err
}

// Owns implements redistest.Backend. No other process uses the container's port.
func (b *containerBackend) Owns(int) bool { return true }
