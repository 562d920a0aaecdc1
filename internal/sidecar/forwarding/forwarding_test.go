package forwarding

import (
	"testing"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

// Each client of a sidecar can read the term, so it could compute a greeting that follows from that alone.
func TestEachSidecarGivesATermAnotherPrivateName(t *testing.T) {
	locker, err := redlock.New(redlocktest.Nodes(redlocktest.NewServer("a", time.Hour)), redlock.Options{TTL: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer locker.Close()
	one, other := New(Config{Locker: locker, Lock: "orders"}), New(Config{Locker: locker, Lock: "orders"})
	if name := one.privateName("term"); name == other.privateName("term") || name == one.privateName("next") {
		t.Errorf("another sidecar or another term has the name %s too", name)
	}
}
