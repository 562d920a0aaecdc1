package tenants

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/podlease/podlease/internal/controller/redisusers"
	"github.com/podlease/podlease/internal/lease/timing"
)

const (
	usersEvery  = 5 * time.Second // a restarted node gets its users within this time
	usersRetry  = 2 * time.Second
	usersBudget = timing.LongestWrite // for one update
	nodeBudget  = 3 * time.Second     // for one node in an update
)

// RedisUsersOptions describe a quorum that podlease deploys.
type RedisUsersOptions struct {
	// Quorum is the quorum's name.
	Quorum string
	// Client reads and writes without a cache.
	Client client.Client
	// Secret has the key from which podlease derives all passwords, and the credentials of the
	// operator.
	Secret types.NamespacedName
	// ACL is the Secret that the Redis Pods mount, with the file of users.
	ACL   types.NamespacedName
	Locks redisusers.Locks
	Nodes []*redisusers.Node
	// Authorities issues the certificate of nodes with TLS. Its argument has the known authorities,
	// and it returns the authorities that clients must trust. It is nil without TLS.
	Authorities func(ctx context.Context, known []byte) ([]byte, error)
	// Grace is how long the nodes accept the previous passwords after a rotation.
	Grace  time.Duration
	Events events.EventRecorder
	Log    logr.Logger
}

// RedisUsers maintains the Redis users of a quorum. It writes the users to the file that the nodes
// read at their start, then to the running nodes, and only then publishes the credentials. A node
// that restarts while the controller is down therefore still accepts all sidecars.
type RedisUsers struct {
	RedisUsersOptions

	wake    chan struct{}
	changed chan event.TypedGenericEvent[string] // namespaces with new credentials
	fill    prometheus.Gauge
	// connections keeps the last value of a node that does not answer, because a full node may refuse
	// the controller too.
	connections *prometheus.GaugeVec
	records     *recordCopier

	// Only Start uses these.
	loaded  bool
	written writtenSecret
	failed  map[string]bool // nodes that the last update did not reach

	mu        sync.Mutex
	wanted    map[string]bool // namespaces that need a user
	given     map[string]bool // true if the nodes have the namespace's user, false if the file is full
	keys      quorumKeys      // the keys of the last complete update
	answered  time.Time       // when all nodes accepted the users; zero if one has failed since
	rotatedAt time.Time       // when the nodes first accepted the keys beside the previous ones, or zero
}

// NewRedisUsers returns the users of a quorum, and registers their metrics.
func NewRedisUsers(options RedisUsersOptions, registry prometheus.Registerer) *RedisUsers {
	u := &RedisUsers{
		RedisUsersOptions: options,
		wake:              make(chan struct{}, 1), changed: make(chan event.TypedGenericEvent[string]),
		failed: map[string]bool{}, wanted: map[string]bool{}, given: map[string]bool{},
		fill: prometheus.NewGauge(prometheus.GaugeOpts{
			Name:        "podlease_redis_users_fill_ratio",
			Help:        "How full the file of Redis users is. At 1, new namespaces get no credentials.",
			ConstLabels: prometheus.Labels{"quorum": options.Quorum},
		}),
		connections: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name:        "podlease_redis_connections_fill_ratio",
			Help:        "The share of a Redis node's connections that is in use. At 1, it refuses new sidecars.",
			ConstLabels: prometheus.Labels{"quorum": options.Quorum},
		}, []string{"node"}),
	}
	registry.MustRegister(u.fill, u.connections)
	u.records = newRecordCopier(&u.RedisUsersOptions, registry)
	return u
}

// Changed returns a channel with the namespaces whose credentials have changed. The caller must
// receive from it, because updates wait for the receiver.
func (u *RedisUsers) Changed() <-chan event.TypedGenericEvent[string] { return u.changed }

// Credentials returns the content of a namespace's Secret. It returns nil if the nodes do not
// accept the credentials yet. When they do, Changed sends the namespace.
func (u *RedisUsers) Credentials(namespace string) (map[string][]byte, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.wanted[namespace] {
		u.wanted[namespace] = true
		u.wakeUp()
	}
	given, decided := u.given[namespace]
	switch {
	case !decided || len(u.keys.Present) == 0:
		return nil, nil
	case !given:
		return nil, &MissingError{
			Object: fmt.Sprintf("a Redis user for namespace %q in quorum %q", namespace, u.Quorum),
			Remedy: fmt.Sprintf("the Secret %s has no room for more users: choose another quorum", u.ACL),
		}
	}
	return u.keys.credentials(redisusers.NameFor(namespace)), nil
}

// secretKeys returns the keys of a namespace's Secret that a new sidecar reads.
func (u *RedisUsers) secretKeys() []string {
	keys := []string{"username", "password"}
	// With the chart's deferTLS, the nodes have a certificate, but their addresses are still plain. A
	// sidecar refuses to start with an authority that no address uses.
	if u.Authorities != nil && slices.ContainsFunc(u.Nodes, (*redisusers.Node).UsesTLS) {
		keys = append(keys, authorities)
	}
	return keys
}

// Has reports whether a namespace has a user, or will get one.
func (u *RedisUsers) Has(namespace string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.wanted[namespace]
}

// AllAnswer reports whether all nodes have answered in the latest update, and that one is recent.
func (u *RedisUsers) AllAnswer() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Since(u.answered) < 2*usersEvery
}

// Remove removes a namespace's user, and disconnects its clients.
func (u *RedisUsers) Remove(namespace string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.wanted, namespace)
	delete(u.given, namespace)
	u.wakeUp()
}

func (u *RedisUsers) wakeUp() {
	select {
	case u.wake <- struct{}{}:
	default:
	}
}

// Start keeps the users up to date, and copies the records of runs to restarted nodes, until ctx ends.
func (u *RedisUsers) Start(ctx context.Context) error {
	var copying sync.WaitGroup
	copying.Go(func() { u.records.run(ctx) })
	for ctx.Err() == nil {
		size, err := u.update(ctx)
		wait := usersEvery
		if err != nil && ctx.Err() == nil {
			u.Log.Error(err, "redis users not up to date", "quorum", u.Quorum)
			wait = usersRetry
		}
		// With many new namespaces, this limits the writes to a megabyte per second.
		pause(ctx, nil, time.Duration(size)*time.Microsecond)
		pause(ctx, u.wake, wait)
	}
	copying.Wait()
	for _, node := range u.Nodes {
		node.Close()
	}
	return nil
}

func pause(ctx context.Context, wake <-chan struct{}, limit time.Duration) {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(limit):
	}
}

// update returns how many bytes it wrote to the file.
func (u *RedisUsers) update(ctx context.Context) (size int, err error) {
	limited, cancel := context.WithTimeout(ctx, usersBudget)
	defer cancel()

	if err := u.load(limited); err != nil {
		return 0, err
	}
	keys, err := u.readKeys(limited)
	if err != nil {
		return 0, err
	}

	given := u.choose()
	var namespaces []string
	for namespace, fits := range given {
		if fits {
			namespaces = append(namespaces, namespace)
		}
	}
	users := u.Locks.Users(keys.Keys, namespaces)

	if size, err = u.writeFile(limited, users); err != nil {
		return 0, err
	}
	if err := u.writeToNodes(limited, keys, users); err != nil {
		return size, err
	}

	u.publish(ctx, keys, given)
	return size, nil
}

// choose decides which namespaces get a user. A namespace with a user keeps it.
func (u *RedisUsers) choose() map[string]bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	size := 0
	given := map[string]bool{}
	// Namespaces with a user come first. Otherwise a new one could take their room in the file.
	for _, had := range []bool{true, false} {
		for _, namespace := range slices.Sorted(maps.Keys(u.wanted)) {
			if u.given[namespace] == had {
				size += u.Locks.Size(namespace)
				given[namespace] = size <= largestFile
			}
		}
	}
	u.fill.Set(float64(size) / largestFile)
	return given
}

// writeToNodes writes the users to all reachable nodes. It returns an error if nodes refuse the
// users and no node accepts them. In this case, the credentials must not change.
func (u *RedisUsers) writeToNodes(ctx context.Context, keys quorumKeys, users redisusers.Users) error {
	errs := make([]error, len(u.Nodes))
	processes := make([]redisusers.Process, len(u.Nodes))
	var calls sync.WaitGroup
	for i, node := range u.Nodes {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, nodeBudget)
			defer cancel()
			processes[i], errs[i] = node.Apply(ctx, keys.Keys, keys.authorities, users)
			if errs[i] != nil {
				return
			}
			if share, err := node.ConnectionsInUse(ctx); err == nil {
				u.connections.WithLabelValues(node.Address).Set(share)
			}
		})
	}
	calls.Wait()

	u.mu.Lock()
	u.answered = time.Now()
	if errors.Join(errs...) != nil {
		u.answered = time.Time{}
	}
	u.mu.Unlock()

	accepted := visit{}
	var refusals []error
	for i, err := range errs {
		if err == nil {
			accepted[u.Nodes[i].Address] = processes[i]
		}
		if redisusers.Refused(err) {
			refusals = append(refusals, err)
		}
		u.logChange(u.Nodes[i].Address, err)
	}
	u.records.offer(accepted)

	if len(accepted) > 0 || len(refusals) == 0 {
		return nil
	}
	return fmt.Errorf("no Redis node accepts the users: restart the Redis Pods one by one, so "+
		"that they read Secret %s: %w",
		u.ACL, errors.Join(refusals...))
}

// logChange logs the first error of a node, and the first success after errors.
func (u *RedisUsers) logChange(node string, err error) {
	if u.failed[node] == (err != nil) {
		return
	}
	u.failed[node] = err != nil
	if err != nil {
		u.Log.Info("redis node does not accept changes of users", "node", node, "reason", err.Error())
		return
	}
	u.Log.Info("redis node has all users again", "node", node)
}

// publish makes the credentials available, and sends the namespaces whose credentials have changed.
func (u *RedisUsers) publish(ctx context.Context, keys quorumKeys, given map[string]bool) {
	u.mu.Lock()
	before := u.given
	sameKeys := keys.equal(u.keys)
	if !keys.Equal(u.keys.Keys) {
		u.rotatedAt = time.Time{}
		if len(keys.Previous) > 0 {
			u.rotatedAt = time.Now()
		}
	}

	var changed []string
	for namespace, fits := range given {
		had, decided := before[namespace]
		if unchanged := sameKeys && decided && had == fits; !unchanged {
			changed = append(changed, namespace)
		}
	}

	u.given = given // from here on, Remove changes given too
	u.keys = keys
	u.mu.Unlock()

	for _, namespace := range changed {
		select {
		case u.changed <- event.TypedGenericEvent[string]{Object: namespace}:
		case <-ctx.Done():
			return
		}
	}
}
