package redisnode

import (
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/podlease/podlease/internal/base/redact"
)

// Address says how to reach a node.
type Address struct {
	Network  string // "tcp" or "unix"
	Endpoint string // host:port, or the path of a socket
	TLS      bool
	User     string // may be empty
	DB       int
}

const allowedAddresses = "host:port, redis://[user@]host:port[/db], rediss://[user@]host:port[/db] or unix:///path"

// ParseAddress reads host:port, redis://[user@]host:port[/db], rediss://… or
// unix:///path. valkey:// and valkeys:// mean the same as redis:// and rediss://. It ignores a byte
// order mark and white space around the address. It refuses passwords, because logs and metrics
// show addresses. The error is an [*AddressError].
func ParseAddress(s string) (Address, error) {
	s = strings.TrimSpace(strings.TrimPrefix(s, "\ufeff"))
	shown := redact.Address(s)
	if !strings.Contains(s, "://") {
		return hostPort(s, shown)
	}
	u, err := url.Parse(s)
	if err != nil {
		return Address{}, badAddress(shown, "not a URL")
	}
	if _, has := u.User.Password(); has {
		return Address{}, badAddress(shown, "it contains a password: remove it and give the password in a file")
	}
	if u.RawQuery != "" || u.Fragment != "" {
		return Address{}, badAddress(shown, "URL parameters are not allowed")
	}
	switch u.Scheme {
	case "redis", "rediss", "valkey", "valkeys":
		return tcpURL(u, shown)
	case "unix":
		return unixURL(u, shown)
	}
	return Address{}, badAddress(shown, "unknown scheme "+strconv.Quote(u.Scheme))
}

func tcpURL(u *url.URL, shown string) (Address, error) {
	a, err := hostPort(u.Host, shown)
	if err != nil {
		return Address{}, err
	}
	a.TLS = u.Scheme == "rediss" || u.Scheme == "valkeys"
	a.User = u.User.Username()
	if path := strings.TrimPrefix(u.Path, "/"); path != "" {
		a.DB, err = strconv.Atoi(path)
		if err != nil || a.DB < 0 {
			return Address{}, badAddress(shown, "the database must be a number from 0 up")
		}
	}
	return a, nil
}

func unixURL(u *url.URL, shown string) (Address, error) {
	if u.Host != "" || len(u.Path) < 2 {
		return Address{}, badAddress(shown, "unix:// must be followed by an absolute path")
	}
	return Address{Network: "unix", Endpoint: u.Path, User: u.User.Username()}, nil
}

// notInHost matches a character that neither a host name nor an IP address has.
var notInHost = regexp.MustCompile(`[^\w.:%-]`)

func hostPort(s, shown string) (Address, error) {
	if strings.Contains(s, "=") {
		return Address{}, badAddress(shown, "options of a connection string are not allowed")
	}
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" || strings.ContainsAny(host, "/@ \t") {
		return Address{}, badAddress(shown, "host or port is missing")
	}
	if wrong := notInHost.FindString(host); wrong != "" {
		return Address{}, badAddress(shown, fmt.Sprintf("the host contains the character %+q", wrong))
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		return Address{}, badAddress(shown, "the port must be a number from 1 to 65535")
	}
	return Address{Network: "tcp", Endpoint: s}, nil
}

// AddressError says why [ParseAddress] refuses an address.
type AddressError struct {
	// Address is the address, without the parts that may contain a password.
	Address string
	// Reason says what is wrong, for people.
	Reason string
}

// Error names the address, the reason and the allowed forms.
func (e *AddressError) Error() string {
	return fmt.Sprintf("redis address %q: %s: use %s", e.Address, e.Reason, allowedAddresses)
}

func badAddress(shown, why string) error { return &AddressError{Address: shown, Reason: why} }

// String returns the address without the user.
func (a Address) String() string {
	switch {
	case a.Network == "unix":
		return "unix://" + a.Endpoint
	case !a.TLS && a.DB == 0:
		return a.Endpoint
	}
	s := "redis://"
	if a.TLS {
		s = "rediss://"
	}
	s += a.Endpoint
	if a.DB != 0 {
		s += "/" + strconv.Itoa(a.DB)
	}
	return s
}

// host returns the name that the server's certificate must have.
func (a Address) host() string {
	host, _, err := net.SplitHostPort(a.Endpoint)
	if err != nil {
		return ""
	}
	return host
}
