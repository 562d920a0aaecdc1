package podstatus

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
)

var notListed = refuse(403, "Forbidden", "cannot patch pods/status")

// syncs reports whether Sync succeeds at once.
func syncs(t *testing.T, p *Publisher) bool {
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	return p.Sync(ctx) == nil
}

func TestTheWaitForTheListingDelaysNoTermAndIsQuiet(t *testing.T) {
	for wait, reported := range map[time.Duration]bool{20 * time.Second: false, 2 * listingLimit: true} {
		synctest.Test(t, func(t *testing.T) {
			api, c := newFakeAPIServer(), newFakeCandidate()
			api.setFault(notListed)
			var logged atomic.Bool
			log := funcr.New(func(_, line string) {
				if strings.Contains(line, "Forbidden") || strings.Contains(line, "cannot patch") {
					logged.Store(true)
				}
			}, funcr.Options{})
			p, err := New(Config{API: api.client(t), Pod: ownPod, Log: log})
			if err != nil {
				t.Fatal(err)
			}
			go p.Run(t.Context(), c)
			if !syncs(t, p) || p.InSync() {
				t.Error("want a start without a wait, and an unconfirmed role")
			}
			c.elect(1)
			if syncs(t, p) {
				t.Error("the active role counts as published")
			}
			c.lose()
			if !syncs(t, p) {
				t.Error("the end of a term waits for a label that the Pod never had")
			}
			c.elect(2)
			time.Sleep(wait)
			if logged.Load() != reported || (p.Failures() > 0) != reported {
				t.Errorf("after %v: logged %t, %d failures, want a report = %t", wait, logged.Load(), p.Failures(), reported)
			}
			if !reported {
				api.setFault(nil)
				time.Sleep(maxRetry + time.Millisecond)
				expectRole(t, api, "active")
			}
		})
	}
}

func TestAStandbyWaitsIfItsLabelMayBeActive(t *testing.T) {
	for name, fault := range map[string]func(*http.Request) *http.Response{"applied": nil, "no reply": noReply} {
		synctest.Test(t, func(t *testing.T) {
			api, c := newFakeAPIServer(), newFakeCandidate()
			api.setFault(notListed)
			p := startPublisher(t, api, c, false)
			synctest.Wait()
			api.setFault(fault)
			c.elect(1)
			synctest.Wait()
			api.setFault(notListed)
			c.lose()
			for range 10 {
				if syncs(t, p) {
					t.Fatalf("%s: the standby counts as published", name)
				}
				time.Sleep(time.Second)
			}
		})
	}
}

func TestAShortJobWaitsForItsListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := newFakeAPIServer()
		api.setFault(notListed)
		p := startPublisher(t, api, newFakeCandidate(), false)
		synctest.Wait()
		time.AfterFunc(5*time.Second, func() { api.setFault(nil) })
		if err := p.AwaitCount(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
