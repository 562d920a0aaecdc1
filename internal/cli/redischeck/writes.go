package redischeck

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// Writes says whether a node accepts writes. Both fields are empty if it does, or if it has not answered.
type Writes struct {
	// WritesRefused is the error with which the server refuses writes, as when it is full.
	WritesRefused string `json:"writesRefused,omitempty"`
	// WritesUnknown is the reason why the tool cannot tell, as with a user that may only read.
	WritesUnknown string `json:"writesUnknown,omitempty"`
}

// tryWrite sends a write that changes nothing: SET with XX, for a key beside the lock that does not exist.
func tryWrite(ctx context.Context, cfg redisnode.Config, keys redlock.Keys) Writes {
	client, err := connect(ctx, cfg)
	if err == nil {
		defer client.Close()
		err = client.Do(ctx, "SET", keys.Lock+":"+rand.Text(), "", "XX").Err()
	}
	if err == nil || errors.Is(err, redis.Nil) {
		return Writes{}
	}
	if _, answered := errors.AsType[redis.Error](err); answered && !redis.IsPermissionError(err) &&
		!redis.IsAuthError(err) && !redis.IsMaxClientsError(err) {
		return Writes{WritesRefused: redact.Reply(err.Error())}
	}
	return Writes{WritesUnknown: redact.Reply(err.Error())}
}
