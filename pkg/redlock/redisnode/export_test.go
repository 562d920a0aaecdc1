package redisnode

import (
	"os"
	"path/filepath"
	"testing"
)

// UseResolvConf gives this resolv.conf to the nodes that a test makes. Go's resolver does not see it.
func UseResolvConf(tb testing.TB, content string) {
	tb.Helper()
	before := resolvConf
	tb.Cleanup(func() { resolvConf = before })
	resolvConf = filepath.Join(tb.TempDir(), "resolv.conf")
	if err := os.WriteFile(resolvConf, []byte(content), 0o600); err != nil {
		tb.Fatal(err)
	}
}
