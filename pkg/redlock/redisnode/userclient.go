package redisnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/base/redact"
)

const allowedClients = "use one client of redis.NewClient for each independent server"

// onConnectHint is the cure for a client that logs in or selects its database in OnConnect.
const onConnectHint = "pass a client without OnConnect, and set DB and the credentials in its redis.Options"

// sentinelAddr is the Addr of every client of redis.NewFailoverClient. Nothing else distinguishes it
// from a plain client. If go-redis changes it, the check of the address still refuses such a client.
const sentinelAddr = "FailoverClient"

// useClient fills in the settings of Config.Client, and returns its address.
func (n *Node) useClient() (Address, error) {
	c := &n.cfg
	opt, err := clientOptions(c.Client)
	if err != nil {
		return Address{}, err
	}
	if field := c.fieldBesideClient(); field != "" {
		return Address{}, fmt.Errorf("redis client: %s is set beside Client: set it in the client's options instead", field)
	}
	addr, err := clientAddress(opt)
	if err != nil {
		return Address{}, err
	}
	c.Dial = clientDialer(opt)
	c.Credentials = clientCredentials(opt, &n.stream)
	n.skipsOnConnect = opt.OnConnect != nil
	if c.DialTimeout == 0 {
		c.DialTimeout = max(opt.DialTimeout, 0)
	}
	if c.ClientName == "" {
		c.ClientName = opt.ClientName
	}
	return addr, nil
}

func (c *Config) fieldBesideClient() string {
	switch {
	case c.Address != "":
		return "Address"
	case c.Username != "":
		return "Username"
	case c.Credentials != nil:
		return "Credentials"
	case c.TLS != nil:
		return "TLS"
	case c.Dial != nil:
		return "Dial"
	}
	return ""
}

// clientOptions returns the options of a client for one server. They belong to the user.
func clientOptions(client redis.UniversalClient) (*redis.Options, error) {
	if plain, ok := client.(*redis.Client); ok && plain == nil {
		return nil, errors.New("redis client is nil: " + allowedClients)
	}
	single, ok := client.(interface{ Options() *redis.Options }) // also a type that embeds *redis.Client
	if !ok {
		return nil, fmt.Errorf("redis client is a %T, which may move a lock to another server: %s", client, allowedClients)
	}
	opt := single.Options()
	if opt.Addr == sentinelAddr {
		return nil, errors.New("redis client is a Sentinel client, which may move a lock to a replica: " + allowedClients)
	}
	return opt, nil
}

// clientAddress returns the address that names the node. The client's dialer gets the original.
func clientAddress(opt *redis.Options) (Address, error) {
	if opt.DB < 0 {
		return Address{}, fmt.Errorf("redis client: DB is %d: use a number from 0 up", opt.DB)
	}
	addr := Address{Network: opt.Network, Endpoint: opt.Addr, TLS: opt.TLSConfig != nil, DB: opt.DB}
	if opt.Network == "unix" {
		return addr, nil
	}
	if strings.HasPrefix(opt.Addr, ":") && !strings.HasPrefix(opt.Addr, "::") {
		addr.Endpoint = "localhost" + opt.Addr
	}
	_, err := hostPort(addr.Endpoint, "")
	if bad, ok := errors.AsType[*AddressError](err); ok {
		return Address{}, fmt.Errorf("redis client: Addr is %q: %s: use host:port, or the path of a socket",
			redact.Address(opt.Addr), bad.Reason)
	}
	return addr, nil
}

// clientDialer returns the client's dialer, which also does the TLS handshake.
func clientDialer(opt *redis.Options) func(context.Context, string, string) (net.Conn, error) {
	dial := opt.Dialer
	network := opt.Network
	endpoint := opt.Addr
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		return within(ctx, func() (net.Conn, error) { return dial(ctx, network, endpoint) },
			func(late net.Conn) { _ = late.Close() })
	}
}

// clientCredentials returns the credentials that go-redis would use for a new connection.
func clientCredentials(opt *redis.Options, stream *credentialStream) func(context.Context) (string, string, error) {
	provide := credentialsProvider(opt, stream)
	return func(ctx context.Context) (string, string, error) {
		got, err := within(ctx, func() (login [2]string, err error) {
			login[0], login[1], err = provide(ctx)
			return login, err
		}, func([2]string) {})
		return got[0], got[1], err
	}
}

// credentialsProvider chooses among the client's credentials in the order of go-redis.
func credentialsProvider(opt *redis.Options, stream *credentialStream) func(context.Context) (string, string, error) {
	if provider := opt.StreamingCredentialsProvider; provider != nil {
		return func(context.Context) (string, string, error) { return stream.current(provider) }
	}
	if opt.CredentialsProviderContext != nil {
		return opt.CredentialsProviderContext
	}
	provide := opt.CredentialsProvider
	if provide == nil {
		user := opt.Username
		password := opt.Password
		provide = func() (string, string) { return user, password }
	}
	return func(context.Context) (string, string, error) {
		user, password := provide()
		return user, password, nil
	}
}

// within runs a function of the user's client, but waits for it only until ctx ends. Some providers
// of credentials have no context, and the TLS dialer of go-redis ignores it. discard gets a result
// that comes too late.
func within[T any](ctx context.Context, f func() (T, error), discard func(T)) (T, error) {
	type result struct {
		value T
		err   error
	}
	results := make(chan result)
	go func() {
		value, err := f()
		select {
		case results <- result{value, err}:
		case <-ctx.Done():
			if err == nil {
				discard(value)
			}
		}
	}()
	select {
	case r := <-results:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}
