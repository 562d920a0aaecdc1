package app

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	ctrlelection "sigs.k8s.io/controller-runtime/pkg/leaderelection"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/podlease/podlease/internal/base/logging"
)

// The Lease that decides which replica runs the reconcilers, with controller-runtime's default times.
const (
	leaseName     = "podlease-controller"
	leaseDuration = 15 * time.Second
	renewDeadline = 10 * time.Second
	retryPeriod   = 2 * time.Second
)

// term has the reconcilers of one period as the leader. The manager's own election would end the
// process with the term, and so take the webhooks down in each outage of the API server.
type term struct {
	manager.Manager

	metrics   *prometheus.Registry
	runnables []manager.Runnable
}

// Add keeps a runnable for the term, instead of passing it to the manager.
func (t *term) Add(r manager.Runnable) error {
	t.runnables = append(t.runnables, r)
	return nil
}

// run returns when all runnables have stopped: because ctx has ended, or because one has failed.
func (t *term) run(ctx context.Context) error {
	running, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var all sync.WaitGroup
	for _, r := range t.runnables {
		all.Go(func() {
			if err := r.Start(running); err != nil {
				fail(err)
			}
		})
	}
	all.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(running)
}

// addTerms lets the replica run one term after the other.
func (a *app) addTerms() error {
	lock, err := ctrlelection.NewResourceLock(rest.CopyConfig(a.rest), a.manager, ctrlelection.Options{
		LeaderElection: a.LeaderElection, LeaderElectionID: leaseName, LeaderElectionNamespace: a.Namespace,
		RenewDeadline: renewDeadline,
	})
	if err != nil {
		return fmt.Errorf("create a client for the Lease %s: %w", leaseName, err)
	}
	return errors.Join(a.prepareTerm(), a.manager.Add(manager.RunnableFunc(func(ctx context.Context) error {
		if !a.LeaderElection {
			return a.term.Load().run(ctx)
		}
		for {
			if err := a.lead(ctx, lock); err != nil || ctx.Err() != nil {
				return err
			}
			logging.Warn(a.log, "no longer the leader, and still serving the webhooks")
			if err := a.prepareTerm(); err != nil {
				return err
			}
		}
	})))
}

// prepareTerm builds a term before its election, so that every replica has the same metrics.
func (a *app) prepareTerm() error {
	t := &term{Manager: a.manager, metrics: prometheus.NewRegistry()}
	a.term.Store(t)
	return a.addControllers(t)
}

// lead acquires the Lease, and runs the term until the Lease is lost or ctx ends. When ctx ends, it
// releases the Lease only after the reconcilers have stopped.
func (a *app) lead(ctx context.Context, lock resourcelock.Interface) error {
	elected := make(chan context.Context, 1)
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Name: leaseName, Lock: lock, ReleaseOnCancel: true,
		LeaseDuration: leaseDuration, RenewDeadline: renewDeadline, RetryPeriod: retryPeriod,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(leading context.Context) { elected <- leading },
			OnStoppedLeading: func() {},
		},
	})
	if err != nil {
		return fmt.Errorf("contend for the Lease %s: %w", leaseName, err)
	}
	var election sync.WaitGroup
	defer election.Wait()
	contending, release := context.WithCancel(context.WithoutCancel(ctx))
	defer release()
	election.Go(func() { elector.Run(contending) })

	select {
	case <-ctx.Done():
		return nil
	case leading := <-elected:
		running, stop := context.WithCancel(ctx)
		defer stop()
		context.AfterFunc(leading, stop)
		return a.term.Load().run(running)
	}
}
