package recipes

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	_ "embed" // for key.lua
)

//go:embed key.lua
var keyScript string

var writeKey = redis.NewScriptServerSHA(keyScript) // NewScript panics with GODEBUG=fips140=only

// Keys writes Redis keys that store the token of their last write. Redis runs a script as one
// step. A fail-over to a replica that lags loses the last write together with its token.
type Keys struct{ Redis redis.Scripter }

// Write writes a key. A term may do this several times.
func (k Keys) Write(ctx context.Context, key, value string, token uint64) error {
	written, err := writeKey.Run(ctx, k.Redis, []string{key}, token, value).Bool()
	if err != nil {
		return fmt.Errorf("write %s: %w", key, err)
	}
	if !written {
		return ErrStale
	}
	return nil
}
