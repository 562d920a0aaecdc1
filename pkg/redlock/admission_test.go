package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
)

func TestABurstOfNamesWaitsInTheProcess(t *testing.T) {
	bubble(t, 1, func(w *world) {
		w.servers[0].Restart()
		a := w.distant("a", time.Millisecond)
		var all sync.WaitGroup
		for i := range 1000 {
			all.Go(func() {
				if _, err := a.Acquire(w.within(quarantine+time.Second), fmt.Sprint(i)); err != nil {
					w.t.Error(err)
				}
			})
		}
		time.Sleep(time.Second)
		_, err := a.Acquire(w.within(time.Second), "late")
		if wait, ok := errors.AsType[*redlock.WaitError](err); !ok || wait.Obstacle != redlock.Quarantine {
			w.t.Errorf("error %v, want the quarantine as the obstacle", err)
		}
		if takes := w.servers[0].Handled(redlock.OpTake); takes > 200 {
			w.t.Errorf("%d takes during the quarantine, want at most 200", takes)
		}
		all.Wait()
	})
}

func TestWaitingForManyHeldLocksDelaysNoOtherLock(t *testing.T) {
	bubble(t, 3, func(w *world) {
		a, b := w.distant("a", time.Millisecond), w.client("b")
		for i := range 300 {
			if _, err := b.Acquire(context.Background(), fmt.Sprint(i)); err != nil {
				w.t.Fatal(err)
			}
			go func() { _, _ = a.Acquire(w.t.Context(), fmt.Sprint(i)) }()
		}
		time.Sleep(time.Second)
		w.wantLease(w.acquiring(w.t.Context(), a), 10*time.Millisecond)
	})
}
