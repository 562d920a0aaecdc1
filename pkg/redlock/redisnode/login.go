package redisnode

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
)

// credentials returns the user and the password for a connection.
func (n *Node) credentials(ctx context.Context) (user, password string, err error) {
	if n.cfg.Credentials == nil {
		return n.cfg.Username, "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.DialTimeout) // only a slow server gets more time
	defer cancel()
	user, password, err = n.cfg.Credentials(ctx)
	if err != nil {
		return "", "", &credentialsError{err}
	}
	return cmp.Or(user, n.cfg.Username), password, nil
}

// loginHint returns what may explain a refusal of this password, or an empty string.
func (n *Node) loginHint(password string) string {
	switch {
	case n.cfg.LoginHint != nil:
		return n.cfg.LoginHint()
	case strings.Trim(password, "\ufeff \t\r\n") != password:
		return "the password has white space or a byte order mark at an end: remove it if it comes from a file"
	}
	return ""
}

// aclUser returns the user whose rights a connection has. Without a password, go-redis does not log in.
func aclUser(user, password string) string {
	if user == "" || password == "" {
		return "default"
	}
	return user
}

// userCheckInterval is the shortest time between two calls of Config.Credentials for one connection.
const userCheckInterval = time.Second

var errUserChanged = fmt.Errorf("%w to log in as another user", errAbandoned)

// onForbidden starts followUser, unless it runs. The reader must not wait for the credentials.
func (n *Node) onForbidden(s *session) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !s.checksUser {
		s.checksUser = true
		n.background.Go(func() { n.followUser(s) })
	}
}

// followUser replaces the connections if the credentials now name another user. A new password alone
// brings no new rights, and some providers make one for each call. One forbidden key would then keep
// breaking the connection that all locks share.
func (n *Node) followUser(s *session) {
	user, password, err := n.credentials(n.ctx)
	if err == nil && aclUser(user, password) != s.user {
		n.mu.Lock()
		s.fail(errUserChanged)
		n.mu.Unlock()
		n.reconnectListener() // or it would miss all notices until forbiddenRetry
		return
	}

	sleep(n.ctx, userCheckInterval)
	n.mu.Lock()
	defer n.mu.Unlock()
	s.checksUser = false
}

// loginError is an error reply to the login.
type loginError struct {
	error
	hint string // see Node.loginHint
}

func (e *loginError) Unwrap() error { return e.error }

func (e *loginError) classify() (redlock.ErrorKind, string) {
	kind, hint := diagnoseReply(e.Error())
	if kind == redlock.KindOther {
		kind, hint = redlock.KindAuth, "the server refuses the login: check whether it takes a user and a password"
	}
	if kind == redlock.KindAuth && e.hint != "" {
		hint += "; " + e.hint
	}
	return kind, hint
}
