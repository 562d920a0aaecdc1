//go:build race && !go1.27

package succession_test

import (
	"runtime"
	"testing"
)

// The race detector of Go 1.26 crashes if two threads fire timers of one synctest bubble at once, as
// many drivers do. It finds races on one thread too.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	m.Run()
}
