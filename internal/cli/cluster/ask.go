package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/podlease/podlease/internal/pod/sidecarclient"
)

const (
	// parallel is how many sidecars Ask asks at the same time.
	parallel = 16
	// askTimeout bounds the requests to one sidecar.
	askTimeout = 5 * time.Second
)

// Answer is the reply of a sidecar about its candidate.
type Answer struct {
	sidecarclient.Document
	// Nodes has the state of the Redis nodes, as the sidecar reports it.
	Nodes []sidecarclient.Check
	// Asked says whether the app has asked the sidecar. It is nil if the sidecar does not know.
	Asked *bool
	// Unready means that the sidecar's /readyz fails.
	Unready bool
	// Err is the reason if there is no reply. In this case, the other fields are not set.
	Err error

	passed bool // a second look has shown that the state did not last
}

// LacksQuorum reports whether the sidecar has answered that it reaches too few eligible nodes.
func (a Answer) LacksQuorum() bool {
	reached := 0
	for _, n := range a.Nodes {
		if n.OK {
			reached++
		}
	}
	return reached < a.Quorum.Needed
}

// Ask asks the sidecars of all candidates through the API server. The answers are in the same
// order.
func (c *Cluster) Ask(ctx context.Context, candidates []Candidate) []Answer {
	answers, errs := askAll(ctx, c, candidates, func(ctx context.Context, sidecar sidecarclient.Client) (Answer, error) {
		leadership, err := sidecar.Leadership(ctx)
		if err != nil {
			return Answer{}, err
		}
		ready, err := sidecar.Readiness(ctx)
		return Answer{Document: leadership.Document, Nodes: ready.Nodes, Asked: ready.Asked, Unready: !ready.OK}, err
	})
	for i, err := range errs {
		if err != nil {
			answers[i] = Answer{Err: err}
		}
	}
	return answers
}

// askAll returns a reply and an error for each candidate.
func askAll[T any](
	ctx context.Context, c *Cluster, candidates []Candidate, ask func(context.Context, sidecarclient.Client) (T, error),
) ([]T, []error) {
	replies, errs := make([]T, len(candidates)), make([]error, len(candidates))
	var asking errgroup.Group
	asking.SetLimit(parallel)
	for i, candidate := range candidates {
		if reason := candidate.NotRunning(); reason != "" {
			_, initFailure := candidate.FailingInit()
			errs[i] = errors.New(cmp.Or(initFailure, "the sidecar does not run: "+reason))
			continue
		}
		asking.Go(func() error {
			ctx, cancel := context.WithTimeoutCause(ctx, askTimeout, fmt.Errorf("no reply within %v", askTimeout))
			defer cancel()
			url := c.proxyURL(candidate.Namespace, candidate.Name, candidate.Port())
			replies[i], errs[i] = ask(ctx, sidecarclient.Client{URL: url, HTTP: podProxy{c.http}})
			return nil
		})
	}
	_ = asking.Wait() // errs has the errors
	return replies, errs
}
