package redisusers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

const (
	callTimeout = time.Second
	// batch is how many users one call writes. Other clients wait about a millisecond for a batch.
	batch = 50
)

// Node is a client of one Redis server, with one connection. It logs in as [Controller].
type Node struct {
	Address string
	// Plain may be nil. For a server that lacks its TLS port yet, it returns the host and the port to use
	// instead, and otherwise "". The node calls it before each connection to an address with TLS.
	Plain func(ctx context.Context, address string) (string, error)

	client *redis.Client
	login  atomic.Pointer[login] // for the next connection

	runID string // identifies the process that has the users
	users Users  // of that process; unknown rules are empty
}

// Process is one life of a Redis server.
type Process struct {
	RunID string
	// Persistent says that the server has an append-only file.
	Persistent bool
}

type login struct {
	password    string
	authorities []byte
}

// NewNode returns a node. The address has the form that the sidecar's flag --redis accepts:
// host:port or rediss://host:port.
func NewNode(address string) (*Node, error) {
	url := address
	if !strings.Contains(url, "://") {
		url = "redis://" + url
	}
	options, err := redis.ParseURL(url)
	if err != nil {
		return nil, fmt.Errorf("redis node %s: %w", address, err)
	}

	n := &Node{Address: address}
	n.login.Store(&login{})
	if options.TLSConfig != nil {
		options.Dialer = n.dialTLS(options.TLSConfig)
	}
	options.CredentialsProvider = func() (user, password string) { return Controller, n.login.Load().password }

	options.Protocol = 2
	options.DisableIdentity = true
	options.PoolSize = 1
	options.PipelinePoolSize = -1 // otherwise pipelines get a second connection
	options.MaxRetries = -1       // none
	options.DialerRetries = 1
	options.ConnMaxIdleTime = -1 // no limit
	options.DialTimeout = callTimeout
	options.ReadTimeout = callTimeout
	options.WriteTimeout = callTimeout
	options.ContextTimeoutEnabled = true
	options.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}

	n.client = redis.NewClient(options)
	return n, nil
}

// dialTLS trusts the authorities that are known when it connects.
func (n *Node) dialTLS(base *tls.Config) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if n.Plain != nil {
			plain, err := n.Plain(ctx, n.Address)
			if err != nil {
				return nil, err
			}
			if plain != "" {
				return (&net.Dialer{}).DialContext(ctx, network, plain)
			}
		}
		config := base.Clone()
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(n.login.Load().authorities) {
			return nil, errors.New("no certificate authority is known yet")
		}
		return (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
	}
}

// UsesTLS reports whether the address asks for TLS.
func (n *Node) UsesTLS() bool { return n.client.Options().TLSConfig != nil }

// Close closes the connection.
func (n *Node) Close() { _ = n.client.Close() }

// Apply gives the server these users, and deletes other users of namespaces. It keeps users that
// podlease did not create. Clients stay connected, unless Apply deletes their user. authorities are
// the certificate authorities of a server with TLS. It returns the process that has the users. After
// an error, the next call continues the work.
func (n *Node) Apply(ctx context.Context, keys Keys, authorities []byte, users Users) (Process, error) {
	process, err := n.logIn(ctx, keys, authorities)
	if err != nil {
		return Process{}, fmt.Errorf("redis node %s: %w", n.Address, err)
	}
	if process.RunID != n.runID {
		if err := n.readUsers(ctx); err != nil {
			return Process{}, fmt.Errorf("list the users of redis node %s: %w", n.Address, err)
		}
		n.runID = process.RunID
	}
	if err := n.update(ctx, users); err != nil {
		return Process{}, fmt.Errorf("write users to redis node %s: %w", n.Address, err)
	}
	return process, nil
}

// logIn finds the password that the server accepts. A server that restarted with an older file may
// accept only the previous one.
func (n *Node) logIn(ctx context.Context, keys Keys, authorities []byte) (process Process, err error) {
	for _, password := range keys.passwords(Controller) {
		n.login.Store(&login{password, authorities})
		process, err = n.Process(ctx)
		if !redis.IsAuthError(err) {
			break
		}
	}
	return process, err
}

// Process asks the server for its present process. Call it after [Node.Apply], which logs in.
func (n *Node) Process(ctx context.Context) (Process, error) {
	info := n.client.InfoMap(ctx, "server", "persistence")
	persistent := info.Item("Persistence", "aof_enabled") == "1"
	return Process{RunID: info.Item("Server", "run_id"), Persistent: persistent}, info.Err()
}

// ConnectionsInUse returns which share of the server's maxclients is in use. Call it after
// [Node.Apply], which logs in.
func (n *Node) ConnectionsInUse(ctx context.Context) (float64, error) {
	info, err := n.client.InfoMap(ctx, "clients").Result()
	if err != nil {
		return 0, fmt.Errorf("redis node %s: %w", n.Address, err)
	}
	connected, _ := strconv.Atoi(info["Clients"]["connected_clients"])
	most, _ := strconv.Atoi(info["Clients"]["maxclients"])
	if most <= 0 {
		return 0, fmt.Errorf("redis node %s: INFO has no maxclients", n.Address)
	}
	return float64(connected) / float64(most), nil
}

func (n *Node) readUsers(ctx context.Context) error {
	names, err := n.client.ACLUsers(ctx).Result()
	if err != nil {
		return err
	}
	n.users = Users{}
	for _, name := range names {
		n.users[name] = ""
	}
	return nil
}

func (n *Node) update(ctx context.Context, users Users) error {
	changes := map[string]bool{}
	for name, rules := range users {
		if n.users[name] != rules {
			changes[name] = true
		}
	}
	for name := range n.users {
		if _, wanted := users[name]; !wanted && strings.HasPrefix(name, namespacePrefix) {
			changes[name] = true
		}
	}
	for names := range slices.Chunk(slices.Sorted(maps.Keys(changes)), batch) {
		if err := n.write(ctx, names, users); err != nil {
			return err
		}
	}
	return nil
}

// write creates, changes or deletes users one by one, because ACL LOAD disconnects all clients on
// Redis 7.0.
func (n *Node) write(ctx context.Context, names []string, users Users) error {
	_, err := n.client.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		for _, name := range names {
			if rules, wanted := users[name]; wanted {
				pipe.ACLSetUser(ctx, name, append([]string{"reset"}, strings.Fields(rules)...)...)
			} else {
				pipe.ACLDelUser(ctx, name)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, name := range names {
		if rules, wanted := users[name]; wanted {
			n.users[name] = rules
		} else {
			delete(n.users, name)
		}
	}
	return nil
}

// Refused reports whether the error is a refusal by the server. Other errors mean that the server
// was not reachable.
func Refused(err error) bool {
	_, refused := errors.AsType[redis.Error](err)
	return refused
}
