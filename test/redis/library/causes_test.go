package library_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"

	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/pkg/election"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// tolerant has a lease that outlasts the test, and a long node timeout: the machine may be busy.
var tolerant = redlock.Options{
	TTL: sidecartest.LongTTL, RenewInterval: 6 * time.Second, StopBudget: 7500 * time.Millisecond,
	NodeTimeout: 3 * time.Second, Quarantine: redislock.Off,
}

var evicting = redistest.WithConfig("maxmemory 100mb", "maxmemory-policy volatile-lru")

func clientsOf(options ...redis.Options) (clients []*redis.Client) {
	for i := range options {
		clients = append(clients, redis.NewClient(&options[i]))
	}
	return clients
}

func containsAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

func nothing(context.Context, *redlock.Lease) error { return nil }

var obstacles = map[string]struct {
	open     func(*testing.T) *redlock.Locker
	obstacle redlock.Obstacle
	says     []string
}{
	"three databases of one server": {func(t *testing.T) *redlock.Locker {
		a := redistest.Start(t).Addr()
		return openClients(t, clientsOf(redis.Options{Addr: a}, redis.Options{Addr: a, DB: 1}, redis.Options{Addr: a, DB: 2}),
			redlock.Options{Quarantine: redislock.Off})
	}, redlock.NoQuorum, []string{"/2: the same server as", "list each server only once"}},
	"two names of one server": {func(t *testing.T) *redlock.Locker {
		a := redistest.Start(t).Addr()
		return openClients(t, clientsOf(redis.Options{Addr: a}, redis.Options{Addr: link.Start(t, a).Addr()}),
			redlock.Options{Quarantine: redislock.Off})
	}, redlock.NoQuorum, []string{"the same server as", "list each server only once"}},
	"a server that may evict": {func(t *testing.T) *redlock.Locker {
		return openClients(t, clientsOf(redis.Options{Addr: redistest.Start(t, evicting).Addr()}), tolerant)
	}, redlock.NoQuorum, []string{"1 ineligible", "volatile-lru", "set maxmemory-policy noeviction", "AllowUnfit"}},
	"a round trip above the node timeout": {func(t *testing.T) *redlock.Locker {
		return openClients(t, distant(t, time.Minute), redlock.Options{Quarantine: redislock.Off})
	}, redlock.NoQuorum, []string{"more than 200ms, raise Options.NodeTimeout"}},
	"a handshake above the dial timeout": {func(t *testing.T) *redlock.Locker {
		return openClients(t, distant(t, 400*time.Millisecond), tolerant)
	}, redlock.NoQuorum, []string{"more than 400ms, raise DialTimeout"}},
	"a login in OnConnect": {func(t *testing.T) *redlock.Locker {
		return openClients(t, clientsOf(redis.Options{
			Addr:      redistest.Start(t, redistest.WithPassword("secret")).Addr(),
			OnConnect: func(ctx context.Context, c *redis.Conn) error { return c.Auth(ctx, "secret").Err() },
		}), tolerant)
	}, redlock.NoQuorum, []string{"NOAUTH", "does not run OnConnect", "redis.Options"}},
	"a server that answers probes, but is out of memory": {func(t *testing.T) *redlock.Locker {
		full := redistest.Cluster(t, 1, redistest.WithConfig("maxmemory 1"))
		return open(t, full, redlock.Options{Quarantine: redislock.Off})
	}, redlock.NoQuorum, []string{"OOM", "raise it or remove data"}},
	"a new server": {func(t *testing.T) *redlock.Locker {
		return open(t, redistest.Cluster(t, 1), redlock.Options{Quarantine: time.Hour})
	}, redlock.Quarantine, []string{"nodes in quarantine", "redislock.Off"}},
}

// distant returns the client of a server with a round trip of 250 ms.
func distant(t *testing.T, dialTimeout time.Duration) []*redis.Client {
	t.Helper()
	way := link.Start(t, redistest.Start(t).Addr())
	way.Slow(125*time.Millisecond, 0)
	return clientsOf(redis.Options{Addr: way.Addr(), DialTimeout: dialTimeout})
}

// awaitError repeats a call until its error has all parts. On a busy machine, the first calls may
// end before the servers have answered.
func awaitError(t *testing.T, parts []string, call func(context.Context) error) (err error) {
	t.Helper()
	for limit := time.Second; limit < 20*time.Second; limit *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		err = call(ctx)
		cancel()
		if containsAll(fmt.Sprint(err), parts) {
			t.Log(err)
			return err
		}
		time.Sleep(limit / 2)
	}
	t.Fatalf("error %v, want one with %q", err, parts)
	return nil
}

func TestTheErrorOfAWaitNamesItsCauseAndTheCure(t *testing.T) {
	t.Parallel()
	for name, test := range obstacles {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			locker := test.open(t)
			err := awaitError(t, test.says, func(ctx context.Context) error { return locker.Do(ctx, "job", nothing) })
			wait, ok := errors.AsType[*redlock.WaitError](err)
			if !ok || wait.Obstacle != test.obstacle || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("Do: error %#v, want the context's error and the obstacle %q", err, test.obstacle)
			}
			err = awaitError(t, test.says, func(ctx context.Context) error {
				_, err := locker.TryAcquire(ctx, "other job")
				return err
			})
			if !errors.Is(err, redlock.ErrNoQuorum) {
				t.Errorf("TryAcquire: error %v, want ErrNoQuorum", err)
			}
		})
	}
}

func TestTheOptionsThatErrorsNameHelp(t *testing.T) {
	t.Parallel()
	lockNames(t, openClients(t, distant(t, time.Minute), tolerant), 1, 0, 1)
	locker, err := redislock.OpenNodes(
		[]redisnode.Config{{Client: redistest.Start(t, evicting).Client(), AllowUnfit: true}}, tolerant)
	if err != nil {
		t.Fatal(err)
	}
	defer locker.Close()
	lockNames(t, locker, 1, 0, 1)
}

func TestLeadNamesTheCureForAServerThatMayEvict(t *testing.T) {
	t.Parallel()
	candidate, err := election.New(open(t, redistest.Cluster(t, 1, evicting), tolerant), election.Config{Lock: "job"})
	if err != nil {
		t.Fatal(err)
	}
	err = candidate.Lead(t.Context(), func(context.Context, election.Leadership) error { return nil })
	if !errors.Is(err, election.ErrUnfit) || !strings.Contains(err.Error(), "set maxmemory-policy noeviction") {
		t.Errorf("error %v, want ErrUnfit with the cure", err)
	}
}

// defaultLog redirects the log of a program that has set no logger. It returns a function that
// reads the lines about one address. The test must not be parallel.
func defaultLog(t *testing.T) (about func(address string) string) {
	t.Helper()
	file, err := os.Create(t.TempDir() + "/log")
	if err != nil {
		t.Fatal(err)
	}
	log.SetOutput(file)
	t.Cleanup(func() {
		log.SetOutput(os.Stderr)
		_ = file.Close()
	})
	return func(address string) (lines string) {
		text, _ := os.ReadFile(file.Name())
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, "node="+address+" ") {
				lines += line
			}
		}
		return lines
	}
}

func TestAProgramWithoutALoggerSeesWarningsAboutItsSetup(t *testing.T) {
	about := defaultLog(t)
	plain, selecting, primary := redistest.Start(t), redistest.Start(t), redistest.Start(t)
	ineligible := redistest.Start(t, evicting)
	redistest.Start(t, redistest.WithReplicaOf(primary))
	eventually(t, "the replica to connect", func() bool {
		return strings.Contains(primary.Client().Info(t.Context(), "replication").Val(), "connected_slaves:1")
	})
	locker := openClients(t, clientsOf(
		redis.Options{Addr: plain.Addr()}, redis.Options{Addr: primary.Addr()}, redis.Options{Addr: ineligible.Addr()},
		redis.Options{
			Addr:      selecting.Addr(),
			OnConnect: func(ctx context.Context, c *redis.Conn) error { return c.Select(ctx, 3).Err() },
		}), tolerant)
	lockNames(t, locker, 1, 0, 3) // a warning is no refusal: the quorum needs all three eligible nodes
	eventually(t, "a warning about the ineligible server", func() bool { return about(ineligible.Addr()) != "" })
	for server, says := range map[*redistest.Server][]string{
		selecting:  {"WARN podlease:", "does not run the client's OnConnect", "database=0", "set DB"},
		primary:    {"WARN podlease:", "has a replica", "first fail-over", "without replicas"},
		ineligible: {"WARN podlease:", "may evict", "noeviction"},
	} {
		if got := about(server.Addr()); strings.Count(got, "\n") != 1 || !containsAll(got, says) {
			t.Errorf("log %q, want one line with %q", got, says)
		}
	}
	if got := about(plain.Addr()); got != "" {
		t.Errorf("log %q, want nothing about a plain server", got)
	}
}

// renewingProvider renews its token only while it has a subscriber, as the provider for Entra ID
// does. The token is the name of a user.
type renewingProvider struct {
	mu          sync.Mutex
	user        string
	subscribers int
}

func (p *renewingProvider) Subscribe(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.subscribers++
	return auth.NewBasicCredentials(p.user, "token"), func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.subscribers--
		return nil
	}, nil
}

func (p *renewingProvider) renew(user string) (subscribers int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.subscribers > 0 {
		p.user = user
	}
	return p.subscribers
}

func TestALeaseOutlastsTheTokensOfAStreamingProvider(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithUser("first", "token", redistest.MinimalRights),
		redistest.WithUser("second", "token", redistest.MinimalRights))
	provider := &renewingProvider{user: "first"}
	clients := clientsOf(redis.Options{Addr: server.Addr(), StreamingCredentialsProvider: provider})
	locker := openClients(t, clients, tolerant)
	err := locker.Do(t.Context(), "job", func(ctx context.Context, lease *redlock.Lease) error {
		provider.renew("second")
		if err := server.Client().ACLDelUser(ctx, "first").Err(); err != nil { // closes its connections
			return err
		}
		for ctx.Err() == nil && lease.Renew(ctx) != nil {
			time.Sleep(20 * time.Millisecond)
		}
		return nil
	})
	if err != nil {
		t.Errorf("error %v, want that the lease lasts", err)
	}
	locker.Close()
	eventually(t, "the end of all subscriptions", func() bool { return provider.renew("third") == 0 })
}

func TestTheNextHolderDoesNotWaitAfterCloseDuringDo(t *testing.T) {
	t.Parallel()
	for name, returnsAfterClose := range map[string]bool{"within the stop budget": false, "after Close": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			clients := clientsOf(redis.Options{Addr: server.Addr(), ClientName: "first"})
			opt := tolerant
			opt.StopBudget = time.Second
			locker, closed := openClients(t, clients, opt), make(chan struct{})
			err := locker.Do(t.Context(), "job", func(ctx context.Context, _ *redlock.Lease) error {
				go func() {
					defer close(closed)
					locker.Close()
				}()
				<-ctx.Done()
				time.Sleep(20 * time.Millisecond)
				if returnsAfterClose {
					<-closed
				}
				return nil
			})
			if !errors.Is(err, redlock.ErrClosed) {
				t.Errorf("error %v, want ErrClosed", err)
			}
			if _, err := open(t, []*redistest.Server{server}, opt).TryAcquire(t.Context(), "job"); err != nil {
				t.Errorf("the next holder: %v", err)
			}
			eventually(t, "the first Locker's connection to close", func() bool {
				return !strings.Contains(server.Client().ClientList(t.Context()).Val(), "name=first")
			})
		})
	}
}
