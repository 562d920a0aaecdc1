package library_test

import (
	"context"
	"errors"
	"net"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
)

// countingHook counts what a client does.
type countingHook struct{ atomic.Int32 }

func (h *countingHook) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		h.Add(1)
		return next(ctx, network, addr)
	}
}

func (h *countingHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		h.Add(1)
		return next(ctx, cmd)
	}
}

func (h *countingHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func openClients(t *testing.T, clients []*redis.Client, opt redlock.Options) *redlock.Locker {
	t.Helper()
	locker, err := redislock.OpenClients(clients, opt)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locker.Close)
	return locker
}

func TestClientsShareLocksWithAddressesAndStayUntouched(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	nodes := redistest.Cluster(t, 3)
	var clients []*redis.Client
	var hook countingHook
	for _, node := range nodes {
		client := redis.NewClient(&redis.Options{Addr: node.Addr()})
		client.AddHook(&hook)
		clients = append(clients, client)
	}
	locker, other := openClients(t, clients, tolerant), open(t, nodes, tolerant)
	err := locker.Do(ctx, "job", func(ctx context.Context, _ *redlock.Lease) error {
		_, err := other.TryAcquire(ctx, "job")
		return err
	})
	if !errors.Is(err, redlock.ErrHeld) {
		t.Errorf("a Locker on the same addresses got %v, want ErrHeld", err)
	}
	locker.Close()
	if n := hook.Load(); n != 0 {
		t.Errorf("the clients have dialed or run a command %d times, want 0", n)
	}
	for _, client := range clients {
		if o := client.Options(); o.MaxRetries != 3 || o.Protocol != 3 {
			t.Errorf("MaxRetries %d and Protocol %d, want the defaults of go-redis", o.MaxRetries, o.Protocol)
		}
		if err := errors.Join(client.Ping(ctx).Err(), client.Close()); err != nil {
			t.Errorf("a client after the Locker's Close: %v", err)
		}
	}
	lockNames(t, openClients(t, clients, tolerant), 1, 0, 1) // a Locker does not need them open
}

func TestClientsGetTheDefaultsOfOpen(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t, 1)
	got := openClients(t, []*redis.Client{nodes[0].Client()}, redlock.Options{}).Options()
	want := open(t, nodes, redlock.Options{}).Options()
	got.Clock, want.Clock = nil, nil
	if !reflect.DeepEqual(got, want) || got.Quarantine == 0 {
		t.Errorf("options %+v, want %+v", got, want)
	}
}

func TestClientsThatMayChangeTheirServerAreRefused(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	addrs := []string{server.Addr()}
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs})
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": server.Addr()}})
	sentinel := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "a", SentinelAddrs: addrs})
	defer func() { _ = errors.Join(cluster.Close(), ring.Close(), sentinel.Close()) }()
	for _, test := range []struct {
		client redis.UniversalClient
		want   string
	}{
		{cluster, "is a *redis.ClusterClient"},
		{ring, "is a *redis.Ring"},
		{sentinel, "is a Sentinel client"},
		{nil, "is nil"},
		{(*redis.Client)(nil), "is nil"},
		{server.Client(), "twice"},
	} {
		_, err := redislock.OpenClients([]redis.UniversalClient{server.Client(), test.client}, redlock.Options{})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("error %v, want %q", err, test.want)
		}
	}
}
