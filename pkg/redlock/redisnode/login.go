package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/pkg/redlock"
)

// credentials returns the user and the password for a connection. A byte order mark or a blank
// line usually comes from an editor, but may belong to the password. Only the server knows, so
// the node uses one form until the server refuses it. padded says that the two forms differ.
func (n *Node) credentials(ctx context.Context) (user, password string, padded bool, err error) {
	if n.cfg.Credentials == nil {
		return n.cfg.Username, "", false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.DialTimeout) // only a slow server gets more time
	defer cancel()
	user, password, err = n.cfg.Credentials(ctx)
	if err != nil {
		return "", "", false, &credentialsError{err}
	}
	cleanUser, cleanPassword := plaintext.Credentials(user, password)
	padded = cleanUser != user || cleanPassword != password
	if n.cleanCredentials.Load() {
		user = cleanUser
		password = cleanPassword
	}
	return cmp.Or(user, n.cfg.Username), password, padded, nil
}

// connect makes a session. If the server refuses one form of the credentials, it tries the other.
func (n *Node) connect(ctx context.Context, onLate func()) (*session, error) {
	s, err := n.newSession(ctx, onLate)
	if refused, ok := errors.AsType[*loginError](err); ok && refused.padded {
		n.cleanCredentials.Store(!n.cleanCredentials.Load())
		return n.newSession(ctx, onLate)
	}
	return s, err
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
	user, password, _, err := n.credentials(n.ctx)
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
	padded bool // the credentials have a second form
}

func (e *loginError) Unwrap() error { return e.error }

func (e *loginError) classify() (redlock.ErrorKind, string) {
	if kind, hint := diagnoseReply(e.Error()); kind != redlock.KindOther {
		return kind, hint
	}
	return redlock.KindAuth, "the server refuses the login: check whether it takes a user and a password"
}
