package redistest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// Config describes a server. NewConfig creates it from options.
type Config struct {
	// Addr is the address for clients: host:port, or the path of a socket.
	Addr string
	// Unix makes the server listen on a socket instead of a port.
	Unix bool
	// Username is the user of Client. Empty means the default user.
	Username string
	// Password is the password of that user, or empty.
	Password string
	// CA issues the server's certificate; nil means no TLS.
	CA *CA
	// Lines are extra lines for the configuration file.
	Lines []string
	// NoWait makes Start return before the server answers.
	NoWait bool
	// Binary is the program to run.
	Binary string
}

// Program returns the name of this machine's server: redis-server, or valkey-server if only that
// exists. hack/packages checks the version of the same one.
func Program() string {
	for _, name := range []string{"redis-server", "valkey-server"} {
		if _, err := exec.LookPath(name); err == nil {
			return name
		}
	}
	return "redis-server"
}

// Option changes the configuration of a server.
type Option func(*Config)

// NewConfig applies options to the defaults.
func NewConfig(options ...Option) Config {
	cfg := Config{Binary: Program()}
	for _, o := range options {
		o(&cfg)
	}
	return cfg
}

// WithConfig adds lines to the configuration file, such as "maxmemory-policy allkeys-lru".
func WithConfig(lines ...string) Option {
	return func(c *Config) { c.Lines = append(c.Lines, lines...) }
}

// WithUnixSocket makes the server listen only on a Unix socket.
func WithUnixSocket() Option { return func(c *Config) { c.Unix = true } }

// WithPassword sets the password of the default user. Client uses it.
func WithPassword(password string) Option {
	return func(c *Config) { c.Password = password }
}

// TestUser is a line for an ACL file. It defines a user with all rights.
const TestUser = "user redistest on >redistest ~* &* +@all\n"

// WithUsers makes the server read its users from an ACL file when it starts, as the Redis Pods of
// the chart do. The file must contain TestUser, which Client uses.
func WithUsers(file string) Option {
	return func(c *Config) {
		c.Username, c.Password = "redistest", "redistest"
		c.Lines = append(c.Lines, "aclfile "+file)
	}
}

// WithUserLines gives the server TestUser and the users of an ACL file with this content.
func WithUserLines(content []byte) Option {
	return func(c *Config) {
		c.Username, c.Password = "redistest", "redistest"
		c.Lines = append(c.Lines, TestUser+string(content))
	}
}

// MinimalRights are the ACL rules that docs/redis.md recommends for the user of a sidecar.
const MinimalRights = "-@all +evalsha +eval +script|load +get +set +pexpire +pttl +del +publish +subscribe " +
	"+unsubscribe +ping +hello +time +info +client|id +client|setname ~podlease:* &podlease:*"

// WithUser adds an ACL user with a password and rules such as "~podlease:* +@all".
func WithUser(name, password, rules string) Option {
	return WithConfig(fmt.Sprintf("user %s on >%s %s", name, password, rules))
}

// WithTLS makes the server accept only TLS, with a certificate of ca for 127.0.0.1 and localhost.
// It requires client certificates only if the configuration contains "tls-auth-clients yes".
func WithTLS(ca *CA) Option { return func(c *Config) { c.CA = ca } }

// WithReplicaOf makes the server a replica of primary.
func WithReplicaOf(primary *Server) Option {
	return func(c *Config) {
		host, port, _ := strings.Cut(primary.Addr(), ":")
		c.Lines = append(c.Lines, "replicaof "+host+" "+port)
	}
}

// WithoutWait makes Start return as soon as the process runs. Use Ready to wait until it answers.
func WithoutWait() Option { return func(c *Config) { c.NoWait = true } }

// File returns the text of the configuration file. The server listens on bind and port, and stores
// its data in dir. With TLS, File also writes a new certificate to dir. The server writes nothing
// to disk unless Lines say so.
func (c *Config) File(bind string, port int, dir string) (string, error) {
	lines := []string{"bind " + bind, "protected-mode no", `save ""`, "appendonly no", "daemonize no", "dir " + dir}
	switch {
	case c.Unix:
		lines = append(lines, "port 0", "unixsocket "+c.Addr)
	case c.CA != nil:
		cert, key, err := c.CA.issue(dir, "server")
		if err != nil {
			return "", err
		}
		lines = append(lines, "port 0", fmt.Sprintf("tls-port %d", port),
			"tls-cert-file "+cert, "tls-key-file "+key,
			"tls-ca-cert-file "+filepath.Join(dir, "ca.crt"), "tls-auth-clients optional")
	default:
		lines = append(lines, fmt.Sprintf("port %d", port))
	}
	if c.Password != "" && c.Username == "" {
		lines = append(lines, "requirepass "+c.Password, "masterauth "+c.Password)
	}
	return strings.Join(append(lines, c.Lines...), "\n") + "\n", nil
}
