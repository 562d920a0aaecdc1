package redisnode

import (
	"os"
	"path/filepath"
	"testing"
)

// UseResolvConf gives this resolv.conf to the nodes that a test makes. Go's resolver does not see it.
func UseResolvConf(tb testing.TB, content string) {
	tb.Helper()
	useFile(tb, &resolvConf, content)
}

func useFile(tb testing.TB, path *string, content string) {
	tb.Helper()
	before := *path
	tb.Cleanup(func() { *path = before })
	*path = filepath.Join(tb.TempDir(), filepath.Base(before))
	if err := os.WriteFile(*path, []byte(content), 0o600); err != nil {
		tb.Fatal(err)
	}
}
