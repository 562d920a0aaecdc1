package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/cli/progress"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/pkg/election"
)

const (
	// parallel is how many sidecars Ask asks at the same time, apart from silent ones.
	parallel = 64
	// mostOpen bounds the open requests, with those to silent sidecars.
	mostOpen = 640
	// patience is the time without any reply after which the open requests count as silent.
	patience = 500 * time.Millisecond
	// askTimeout bounds the requests to one sidecar.
	askTimeout = 5 * time.Second
)

var errNoReply = fmt.Errorf("no reply within %v", askTimeout)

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

// InState reports whether the sidecar has answered with one of the states.
func (a Answer) InState(states ...election.State) bool {
	return slices.Contains(states, election.State(a.State))
}

// contends is also true without a reply, because the Pod's status then decides.
func (a Answer) contends() bool {
	return a.InState("", election.StateHeldByOther, election.StateContending)
}

// blocksLock reports whether the Pod holds the lease without being active.
func (a Answer) blocksLock() bool { return !a.Active && a.Term != "" }

// Ask asks the sidecars of all candidates through the API server. The members are in the same order.
func (c *Cluster) Ask(ctx context.Context, candidates []Candidate) []Member {
	answers, errs := askAll(ctx, c, candidates, func(ctx context.Context, sidecar sidecarclient.Client) (Answer, error) {
		leadership, err := sidecar.Leadership(ctx)
		if err != nil {
			return Answer{}, err
		}
		ready, err := sidecar.Readiness(ctx)
		return Answer{Document: leadership.Document, Nodes: ready.Nodes, Asked: ready.Asked}, err
	})
	members := make([]Member, len(candidates))
	for i, candidate := range candidates {
		if errs[i] != nil {
			answers[i] = Answer{Err: errs[i]}
		}
		members[i] = Member{candidate, answers[i]}
	}
	return members
}

// AskAgain is like Ask, but does not wait a second time for a sidecar that has used up its time limit.
func (c *Cluster) AskAgain(ctx context.Context, candidates []Candidate, earlier []Member) []Member {
	timedOut := map[types.UID]bool{}
	for _, m := range earlier {
		timedOut[m.UID] = errors.Is(m.Answer.Err, errNoReply)
	}
	members := c.Ask(ctx, slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return timedOut[c.UID] }))
	for i, candidate := range candidates {
		if timedOut[candidate.UID] {
			members = slices.Insert(members, i, Member{candidate, Answer{Err: errNoReply}})
		}
	}
	return members
}

// askAll returns a reply and an error for each candidate.
func askAll[T any](
	ctx context.Context, c *Cluster, candidates []Candidate, ask func(context.Context, sidecarclient.Client) (T, error),
) ([]T, []error) {
	replies, errs := make([]T, len(candidates)), make([]error, len(candidates))
	server := &watched{Doer: c.http}
	inParallel(ctx, len(candidates), &server.replied, func(i int) {
		candidate := candidates[i]
		if reason := candidate.NotRunning(); reason != "" {
			errs[i] = errors.New("the sidecar does not run: " + reason)
			return
		}
		ctx, cancel := context.WithTimeoutCause(ctx, askTimeout, errNoReply)
		defer cancel()
		url := c.proxyURL(candidate.Namespace, candidate.Name, candidate.Port())
		replies[i], errs[i] = ask(ctx, sidecarclient.Client{URL: url, HTTP: podProxy{server}})
	})
	return replies, errs
}

// inParallel calls ask for each sidecar. Silent sidecars would fill a fixed pool, and each filling would
// cost a time limit. So they give up their places when all replies have stopped. A busy API server
// still replies, so it gets no additional requests.
func inParallel(ctx context.Context, sidecars int, replied *atomic.Bool, ask func(i int)) {
	ended := make(chan struct{}, sidecars)
	checks := time.Tick(patience)
	free := parallel
	for begun, done := 0, 0; done < sidecars; {
		for ; free > 0 && begun < min(sidecars, done+mostOpen); free, begun = free-1, begun+1 {
			go func(i int) {
				ask(i)
				ended <- struct{}{}
			}(begun)
		}
		progress.Step(ctx, "asking the sidecars: %d of %d are done", done, sidecars)
		select {
		case <-ended:
			free, done = free+1, done+1
		case <-checks:
			if !replied.Swap(false) {
				free = parallel
			}
		}
	}
}

// watched notes that a request has got a reply.
type watched struct {
	sidecarclient.Doer
	replied atomic.Bool
}

func (w *watched) Do(request *http.Request) (*http.Response, error) {
	response, err := w.Doer.Do(request)
	if err == nil {
		w.replied.Store(true)
	}
	return response, err
}
