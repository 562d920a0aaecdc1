package redlock_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

func refuseReleases(r redlock.Request) error {
	if r.Op == redlock.OpRelease {
		return errors.New("NOPERM")
	}
	return nil
}

// connectingNode loses its replies to the takes of the first attempt, and has connected when that attempt fails.
type connectingNode struct {
	*redlocktest.Node
	firstToken atomic.Value
}

func (n *connectingNode) Send(r redlock.Request, done func(redlock.Reply, error)) {
	if r.Op == redlock.OpTake {
		n.firstToken.CompareAndSwap(nil, r.Token)
	}
	if r.Op == redlock.OpTake && n.firstToken.Load() == r.Token {
		n.Node.Send(r, func(redlock.Reply, error) { done(redlock.Reply{}, context.DeadlineExceeded) })
		return
	}
	n.Node.Send(r, done)
}

func (*connectingNode) Connecting() <-chan struct{} {
	ended := make(chan struct{})
	close(ended)
	return ended
}

// After ErrHeld, the only caller would skip its work.
func TestTryAcquireTakesItsOwnKeysForNoHolder(t *testing.T) {
	bubble(t, 3, func(w *world) {
		var nodes []redlock.Node
		for _, s := range w.servers {
			s.Fail(refuseReleases)
			nodes = append(nodes, &connectingNode{Node: s.Connect()})
		}
		_, err := w.locker("only", nodes).TryAcquire(w.t.Context(), "orders")
		if w.servers[0].Value("podlease:orders") == "" {
			t.Fatal("the first attempt has left no key")
		}
		if !errors.Is(err, redlock.ErrNoQuorum) {
			t.Errorf("got %v, want ErrNoQuorum", err)
		}
	})
}

func TestAKeyThatANodeDoesNotReleaseIsNoRival(t *testing.T) {
	bubble(t, 3, func(w *world) {
		a := w.client("a")
		a.nodes[2].Delay(func() time.Duration { return 40 * time.Millisecond })
		c := a.NewContender("orders")
		c.SetRank(redlock.Rank{Priority: -40})
		acquireAgain := func() time.Duration {
			began := time.Now()
			lease, err := c.Acquire(w.t.Context())
			took := time.Since(began)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			_ = lease.Release(w.t.Context())
			time.Sleep(time.Second)
			return took
		}
		acquireAgain()
		w.servers[0].Fail(refuseReleases)
		healthy := acquireAgain()
		if took := acquireAgain(); took > healthy+time.Second {
			t.Errorf("the lock stays free for %v, and for %v without the old key", took, healthy)
		}
	})
}
