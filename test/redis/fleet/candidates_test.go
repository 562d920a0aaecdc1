package fleet_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/testkit/release"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// candidate returns what an app would learn from it: its term while it is active, and otherwise nothing.
type candidate func() (term string)

type startFunc func(lock, identity string) candidate

// fleet has two candidates for each lock.
type fleet struct {
	quorum *quorum
	pairs  [][2]candidate
}

// startFleet returns when each lock has a holder.
func startFleet(t *testing.T, q *quorum, candidates int, start startFunc) *fleet {
	// Candidates that began in the quarantine would all win at its end, and then renew at the same moments.
	time.Sleep(time.Until(q.started.Add(q.readyAfter())))
	f := &fleet{quorum: q}
	for i := range candidates / 2 {
		lock := fmt.Sprintf("shop/app-%d", i)
		f.pairs = append(f.pairs, [2]candidate{start(lock, lock+"-a"), start(lock, lock+"-b")})
		time.Sleep(40 * time.Millisecond)
	}
	f.awaitHolders(t)
	time.Sleep(2 * time.Second) // the last standbys subscribe
	return f
}

// terms returns the term of each lock.
func (f *fleet) terms() []string {
	terms := make([]string, len(f.pairs))
	for i, pair := range f.pairs {
		terms[i] = cmp.Or(pair[0](), pair[1]())
	}
	return terms
}

func (f *fleet) awaitHolders(t *testing.T) (terms []string) {
	await(t, "each lock has a holder", time.Second, func() bool {
		terms = f.terms()
		return !slices.Contains(terms, "")
	})
	return terms
}

// await returns how long it took until done.
func await(t *testing.T, what string, every time.Duration, done func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	for !done() {
		if time.Since(began) > recoveryAim {
			t.Fatalf("this did not happen within %v: %s", recoveryAim, what)
		}
		time.Sleep(every)
	}
	return time.Since(began)
}

// withoutLogs keeps the logs of hundreds of sidecars out of a failure's report.
type withoutLogs struct{ *testing.T }

func (withoutLogs) Failed() bool { return false }

// sidecarFlags has the default times, and what a sidecar needs to log in.
func (q *quorum) sidecarFlags(password string) []string {
	return []string{
		"--ttl=" + timing.DefaultTTL.String(), "--quarantine=" + timing.DefaultQuarantine.String(),
		"--tls-ca-file=" + q.ca.File, "--username=" + user, "--password-file=" + sidecartest.File(q.t, password),
	}
}

// asSidecar starts real sidecars.
func asSidecar(t *testing.T, tree release.Tree, q *quorum, password string) startFunc {
	program := build(t, tree, "podlease-sidecar")
	args := q.sidecarFlags(password)
	return func(lock, identity string) candidate {
		options := sidecartest.Options{Name: identity, Lock: lock, Redis: q.urls(), Args: args}
		sidecar := program.Start(withoutLogs{t}, options)
		return func() string { return termOf(t, sidecar) }
	}
}

func termOf(t *testing.T, sidecar *sidecartest.Sidecar) string {
	doc, err := sidecar.Leadership(t.Context())
	if err != nil || !doc.Active {
		return ""
	}
	return doc.Term
}

// asGoroutine runs the sidecar's lock in this process, because thousands of processes do not fit.
func asGoroutine(t *testing.T, q *quorum) startFunc {
	trust := &tls.Config{RootCAs: q.ca.ClientConfig().RootCAs}
	var configs []redisnode.Config
	for _, url := range q.urls() {
		configs = append(configs, redisnode.Config{
			Address:     url,
			TLS:         func() (*tls.Config, error) { return trust, nil },
			Credentials: func(context.Context) (string, string, error) { return user, password, nil },
		})
	}
	return func(lock, identity string) candidate {
		locker, err := redislock.OpenNodes(configs, redlock.Options{Identity: identity})
		check(t, err)
		t.Cleanup(locker.Close)
		var last atomic.Pointer[redlock.Lease]
		work := func(ctx context.Context, lease *redlock.Lease) error {
			last.Store(lease)
			<-ctx.Done()
			return nil
		}
		go func() {
			for t.Context().Err() == nil {
				_ = locker.Do(t.Context(), lock, work)
			}
		}()
		return func() string {
			if lease := last.Load(); lease != nil && lease.Holding() {
				return lease.Term()
			}
			return ""
		}
	}
}
