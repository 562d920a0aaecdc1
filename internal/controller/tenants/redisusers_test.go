package tenants

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/podlease/podlease/internal/controller/redisusers"
)

// deployed is a quorum with a controller, whose nodes do not run yet. test/redis/tenants has tests with
// running nodes.
type deployed struct {
	*RedisUsers
	t    *testing.T
	stop func()
}

func deploy(t *testing.T, c client.Client) *deployed {
	t.Helper()
	d := &deployed{t: t, RedisUsers: NewRedisUsers(RedisUsersOptions{
		Quorum: "default", Client: c, Grace: 5 * time.Minute, Log: logr.Discard(),
		Locks:  redisusers.Locks{Prefix: redisusers.DefaultPrefix},
		Secret: types.NamespacedName{Namespace: "system", Name: "redis"},
		ACL:    types.NamespacedName{Namespace: "system", Name: "redis-acl"},
	}, prometheus.NewRegistry())}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for {
			select {
			case <-d.Changed():
			case <-ctx.Done():
				return
			}
		}
	}()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = d.Start(ctx)
	}()
	d.stop = func() { cancel(); <-ended }
	synctest.Wait()
	return d
}

// credentials returns the credentials of a namespace after the next update.
func (d *deployed) credentials(namespace string) map[string][]byte {
	d.t.Helper()
	if _, err := d.Credentials(namespace); err != nil {
		d.t.Fatal(err)
	}
	time.Sleep(2 * usersEvery)
	data, err := d.Credentials(namespace)
	if err != nil {
		d.t.Fatal(err)
	}
	return data
}

func (d *deployed) read(key types.NamespacedName) map[string][]byte {
	d.t.Helper()
	secret := &corev1.Secret{}
	if err := d.Client.Get(d.t.Context(), key, secret); err != nil {
		d.t.Fatal(err)
	}
	return secret.Data
}

func TestNamespaceGetsCredentialsOnlyAfterTheFileHasItsUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Bool
		c := fake.NewClientBuilder().WithInterceptorFuncs(interceptor.Funcs{
			Update: func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.UpdateOption) error {
				if broken.Load() {
					return errors.New("the API server is down")
				}
				return c.Update(ctx, o, options...)
			},
		}).Build()
		d := deploy(t, c)
		defer d.stop()
		broken.Store(true)
		if data := d.credentials("shop"); data != nil {
			t.Errorf("credentials %q, but no node can accept them", data)
		}
		broken.Store(false)
		data := d.credentials("shop")
		if string(data["username"]) != "ns.shop" || len(data["password"]) == 0 {
			t.Errorf("credentials %q", data)
		}
		if file := string(d.read(d.ACL)["users.acl"]); !strings.Contains(file, "user ns.shop on #") {
			t.Errorf("the file lacks the user:\n%s", file)
		}
	})
}

func TestNextControllerKeepsTheCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fake.NewClientBuilder().Build()
		first := deploy(t, c)
		before := first.credentials("shop")
		first.stop()
		second := deploy(t, c)
		defer second.stop()
		if !second.Has("shop") {
			t.Error("the new controller does not know the user, and would never remove it")
		}
		if after := second.credentials("shop"); !maps.EqualFunc(after, before, bytes.Equal) {
			t.Errorf("credentials %q, and %q before", after, before)
		}
	})
}

func TestPreviousPasswordsAreValidForTheGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := deploy(t, fake.NewClientBuilder().Build())
		defer d.stop()
		before := d.credentials("shop")
		secret := &corev1.Secret{}
		if err := d.Client.Get(t.Context(), d.Secret, secret); err != nil {
			t.Fatal(err)
		}
		secret.Data["previous-key"] = secret.Data["key"]
		delete(secret.Data, "key")
		if err := d.Client.Update(t.Context(), secret); err != nil {
			t.Fatal(err)
		}
		if after := d.credentials("shop"); bytes.Equal(after["password"], before["password"]) {
			t.Error("the password is still the same")
		}
		passwords := func() int {
			for line := range strings.Lines(string(d.read(d.ACL)["users.acl"])) {
				if strings.HasPrefix(line, "user ns.shop ") {
					return strings.Count(line, "#")
				}
			}
			return 0
		}
		time.Sleep(d.Grace - time.Minute)
		if n := passwords(); n != 2 {
			t.Errorf("%d passwords are valid before the grace period is over, want 2", n)
		}
		time.Sleep(2 * time.Minute)
		if n := passwords(); n != 1 || d.read(d.Secret)["previous-key"] != nil {
			t.Errorf("%d passwords are valid after the grace period, want 1", n)
		}
	})
}

func TestNewUsersAreRefusedIfTheFileIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := deploy(t, fake.NewClientBuilder().Build())
		defer d.stop()
		name := func(n int) string { return fmt.Sprintf("%s-%04d", strings.Repeat("x", 58), n) }
		fits := largestFile / d.Locks.Size(name(0))
		for n := range fits {
			_, _ = d.Credentials(name(n)) // not known yet
		}
		time.Sleep(2 * usersEvery)
		if data, err := d.Credentials(name(fits - 1)); data == nil || err != nil {
			t.Fatalf("the last namespace has credentials %q, %v", data, err)
		}
		late := "a" + name(fits)[1:] // sorts before the others
		_, _ = d.Credentials(late)
		time.Sleep(2 * usersEvery)
		_, err := d.Credentials(late)
		if missing, ok := errors.AsType[*MissingError](err); !ok || !strings.Contains(missing.Error(), "no room") {
			t.Errorf("error %v, want that there is no room", err)
		}
		if full := testutil.ToFloat64(d.fill); full <= 1 {
			t.Errorf("the metric is %v, want more than 1", full)
		}
		if data, err := d.Credentials(name(0)); data == nil || err != nil {
			t.Errorf("another namespace has lost its credentials: %v", err)
		}
		d.Remove(name(0))
		time.Sleep(2 * usersEvery)
		if data, err := d.Credentials(late); data == nil || err != nil {
			t.Errorf("credentials %q, %v, but the file has room again", data, err)
		}
	})
}

// docs/redis.md states this number.
func TestThousandsOfNamespacesFitIntoAQuorum(t *testing.T) {
	name := strings.Repeat("x", 20)
	if fits := largestFile / (redisusers.Locks{Prefix: redisusers.DefaultPrefix}).Size(name); fits < 2800 {
		t.Errorf("%d namespaces fit, want at least 2800", fits)
	}
}

func TestUnusedObjectsStayForTheGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &grace{period: time.Hour}
		if left := g.unused("a"); left != time.Hour {
			t.Errorf("%v left, want 1h", left)
		}
		time.Sleep(50 * time.Minute)
		g.used("a") // by the next run of a CronJob
		if left := g.unused("a"); left != time.Hour {
			t.Errorf("%v left after a use, want 1h", left)
		}
		time.Sleep(time.Hour)
		if left := g.unused("a"); left > 0 {
			t.Errorf("%v left after an hour", left)
		}
	})
}

func TestASidecarGetsTheAuthorityOnlyForAnAddressWithTLS(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.0.1:6379":          "username password",
		"rediss://127.0.0.1:6380": "username password ca.crt",
	} {
		node, err := redisusers.NewNode(address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(node.Close)
		users := NewRedisUsers(RedisUsersOptions{
			Nodes:       []*redisusers.Node{node},
			Authorities: func(_ context.Context, known []byte) ([]byte, error) { return known, nil },
		}, prometheus.NewRegistry())
		if got := strings.Join(users.secretKeys(), " "); got != want {
			t.Errorf("a sidecar of %s reads %q, want %q", address, got, want)
		}
	}
}
