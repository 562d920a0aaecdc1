package redisnode

import (
	"cmp"
	"context"
	"errors"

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
