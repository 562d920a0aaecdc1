// Package tenants_test shows which locks and commands a namespace can use with its credentials on
// the Redis nodes that podlease deploys. The nodes are real. The controller's own code maintains
// their users, and each test has exactly the credentials that a Pod of the namespace has.
package tenants_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/podlease/podlease/internal/controller/redisusers"
	"github.com/podlease/podlease/internal/controller/tenants"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/internal/testkit/suite"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var sidecarProgram, tool sidecartest.Program

func TestTenants(t *testing.T) {
	need.Program(t, redistest.Program(), "redis-server")
	suite.Run(t, "Tenants of one quorum", 2)
}

var _ = BeforeSuite(func() {
	SetDefaultEventuallyTimeout(behaviour.Timeout)
	SetDefaultEventuallyPollingInterval(5 * time.Millisecond)
	sidecarProgram = sidecartest.Build(GinkgoTB())
	tool = sidecartest.BuildTool(GinkgoTB())
})

const system = "podlease-system"

// quorum is a quorum that podlease deploys.
type quorum struct {
	locks   redisusers.Locks
	secrets client.Client // replaces the API server
	file    string        // of users, as the kubelet mounts it
	ca      *redistest.CA // of nodes with TLS, else nil
	servers []*redistest.Server

	users   *tenants.RedisUsers // of the running controller
	metrics *prometheus.Registry
	events  *events.FakeRecorder
	stop    func()
}

// newQuorum starts a controller and three nodes.
func newQuorum(ctx context.Context, locks redisusers.Locks) *quorum {
	GinkgoHelper()
	return startQuorum(ctx, &quorum{locks: locks})
}

func startQuorum(ctx context.Context, q *quorum, options ...redistest.Option) *quorum {
	GinkgoHelper()
	q.secrets, q.stop = fake.NewClientBuilder().Build(), func() {}
	q.file = filepath.Join(GinkgoT().TempDir(), "users.acl")
	q.startController(time.Hour) // the nodes start when they can mount the Secret
	Eventually(q.mount).WithContext(ctx).Should(Succeed())
	q.servers = redistest.Cluster(GinkgoTB(), 3, append(options, redistest.WithUsers(q.file))...)
	q.startController(time.Hour)
	DeferCleanup(func() { q.stop() })
	return q
}

// startController replaces the running controller. grace is how long old passwords stay valid.
func (q *quorum) startController(grace time.Duration) {
	GinkgoHelper()
	q.stop()
	q.events = events.NewFakeRecorder(100)
	options := tenants.RedisUsersOptions{
		Quorum: "default", Client: q.secrets, Locks: q.locks, Grace: grace, Log: GinkgoLogr, Events: q.events,
		Secret: types.NamespacedName{Namespace: system, Name: "redis"},
		ACL:    types.NamespacedName{Namespace: system, Name: "redis-acl"},
	}
	if q.ca != nil {
		options.Authorities = func(context.Context, []byte) ([]byte, error) { return os.ReadFile(q.ca.File) }
	}
	for _, s := range q.servers {
		node, err := redisusers.NewNode(q.addressOf(s))
		Expect(err).NotTo(HaveOccurred())
		node.Plain = func(_ context.Context, address string) (string, error) {
			if address == s.URL() {
				return "", nil
			}
			return s.Addr(), nil
		}
		options.Nodes = append(options.Nodes, node)
	}
	q.metrics = prometheus.NewRegistry()
	q.users = tenants.NewRedisUsers(options, q.metrics)
	ctx, cancel := context.WithCancel(logr.NewContext(context.Background(), GinkgoLogr))
	ended := make(chan struct{})
	go func(users *tenants.RedisUsers) {
		defer close(ended)
		_ = users.Start(ctx)
	}(q.users)
	go func(users *tenants.RedisUsers) {
		for {
			select {
			case <-users.Changed():
			case <-ended:
				return
			}
		}
	}(q.users)
	q.stop = func() {
		cancel()
		<-ended
	}
}

// addressOf returns a server's address in the controller's configuration. With an authority, that
// names TLS even for a server that lacks it.
func (q *quorum) addressOf(s *redistest.Server) string {
	if q.ca != nil {
		return "rediss://" + s.Addr()
	}
	return s.URL()
}

// secret returns the content of a Secret in the controller's namespace.
func (q *quorum) secret(ctx context.Context, name string) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	return secret, q.secrets.Get(ctx, types.NamespacedName{Namespace: system, Name: name}, secret)
}

// mount updates the file of users on the nodes, as the kubelet does some time after a change.
func (q *quorum) mount(ctx context.Context) error {
	secret, err := q.secret(ctx, "redis-acl")
	if err != nil {
		return err
	}
	return os.WriteFile(q.file, append(secret.Data["users.acl"], redistest.TestUser...), 0o600)
}

// tenant is a namespace that uses a quorum.
type tenant struct {
	namespace string
	quorum    *quorum
	dir       string // the Secret, as the kubelet mounts it
}

// tenant adds a namespace, and waits until it has credentials.
func (q *quorum) tenant(ctx context.Context, namespace string) *tenant {
	GinkgoHelper()
	t := &tenant{namespace, q, GinkgoT().TempDir()}
	Eventually(t.mount).WithContext(ctx).Should(Succeed())
	return t
}

var errNotYet = errors.New("the namespace has no credentials yet")

// mount updates the credentials in the Pods, as the kubelet does some time after a change.
func (t *tenant) mount() error {
	data, err := t.quorum.users.Credentials(t.namespace)
	if err == nil && data == nil {
		err = errNotYet
	}
	for name, content := range data {
		err = errors.Join(err, os.WriteFile(filepath.Join(t.dir, name), content, 0o600))
	}
	return err
}

// mounted returns the credentials in the files.
func (t *tenant) mounted() (username, password string) {
	GinkgoHelper()
	u, err1 := os.ReadFile(filepath.Join(t.dir, "username"))
	p, err2 := os.ReadFile(filepath.Join(t.dir, "password"))
	Expect(errors.Join(err1, err2)).To(Succeed())
	return string(u), string(p)
}

// client returns a client of a node with the tenant's credentials.
func (t *tenant) client(s *redistest.Server) *redis.Client {
	GinkgoHelper()
	return clientAs(s, t.mounted)
}

func clientAs(s *redistest.Server, credentials func() (user, password string)) *redis.Client {
	GinkgoHelper()
	options := s.AdminOptions()
	options.Username, options.Password = credentials()
	options.MaxRetries = -1
	options.ReadTimeout = time.Minute // specs fill a node by scripts that take seconds
	c := redis.NewClient(options)
	DeferCleanup(c.Close)
	return c
}

// lock returns the name of a lock in the tenant's namespace.
func (t *tenant) lock(name string) string { return t.namespace + "/" + name }

// holder starts a sidecar with the tenant's credentials, and waits until it has the votes of all
// nodes.
func (t *tenant) holder(ctx context.Context, lock string, args ...string) *sidecartest.Sidecar {
	GinkgoHelper()
	s := t.sidecar(lock, args...)
	Eventually(votes(s)).WithContext(ctx).Should(Equal(len(t.quorum.servers)))
	return s
}

func (t *tenant) sidecar(lock string, args ...string) *sidecartest.Sidecar {
	GinkgoHelper()
	return sidecarProgram.Start(GinkgoTB(), sidecartest.Options{
		Name: t.namespace, Lock: lock, Redis: redistest.URLs(t.quorum.servers),
		Args: append(t.flags(), args...),
	})
}

// flags give a candidate the tenant's credentials and keys.
func (t *tenant) flags() []string {
	return []string{
		"--username-file=" + filepath.Join(t.dir, "username"), "--password-file=" + filepath.Join(t.dir, "password"),
		"--key-prefix=" + t.quorum.locks.Prefix,
	}
}

// votes returns a function that returns how many nodes have voted for an active sidecar.
func votes(s *sidecartest.Sidecar) func(context.Context) (int, error) {
	return func(ctx context.Context) (int, error) {
		doc, err := s.Leadership(ctx)
		if !doc.Active {
			return 0, err
		}
		return doc.Quorum.Held, err
	}
}

// term returns the fencing token of an active sidecar, which changes with each term.
func term(ctx context.Context, s *sidecartest.Sidecar) uint64 {
	GinkgoHelper()
	doc, err := s.Leadership(ctx)
	Expect(err).NotTo(HaveOccurred())
	Expect(doc.Active).To(BeTrue(), doc.Reason)
	return doc.FencingToken
}
