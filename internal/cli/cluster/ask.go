package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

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
	// Err is the reason if there is no reply. In this case, the other fields are not set.
	Err error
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
	answers := make([]Answer, len(candidates))
	places := make(chan struct{}, parallel)
	var asking sync.WaitGroup
	for i, candidate := range candidates {
		places <- struct{}{}
		asking.Go(func() {
			defer func() { <-places }()
			answer, err := c.ask(ctx, candidate)
			if err != nil {
				answer = Answer{Err: err}
			}
			answers[i] = answer
		})
	}
	asking.Wait()
	return answers
}

func (c *Cluster) ask(ctx context.Context, candidate Candidate) (a Answer, err error) {
	if reason := candidate.NotRunning(); reason != "" {
		return a, fmt.Errorf("the sidecar does not run: %s", reason)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, askTimeout, fmt.Errorf("no reply within %v", askTimeout))
	defer cancel()
	sidecar := sidecarclient.Client{
		URL: c.proxyURL(candidate.Namespace, candidate.Name, candidate.Port()), HTTP: podProxy{c.http},
	}
	leadership, err := sidecar.Leadership(ctx)
	if err != nil {
		return a, err
	}
	ready, err := sidecar.Readiness(ctx)
	return Answer{Document: leadership.Document, Nodes: ready.Nodes, Asked: ready.Asked}, err
}
