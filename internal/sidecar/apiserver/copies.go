package apiserver

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

const (
	// Quick is the time in which a healthy API server answers.
	Quick = time.Second
	// copyLimit bounds a copy of a request. Its connection must exist within Quick.
	copyLimit = 4 * time.Second
	// firstPause is the longest wait after the first failed copy. It doubles up to Quick.
	firstPause = 200 * time.Millisecond
)

var errNoConnection = fmt.Errorf("no connection within %v: %w", Quick, context.DeadlineExceeded)

type response struct {
	body []byte
	err  error
}

// firstResponse sends a request, and waits for as long as the API server may work on it.
//
// A client cannot tell a slow server from a dead connection. The first needs patience, and the second
// a new connection, so the request gets both: it stays open, and after Quick, short-lived copies follow
// on new connections. At most one copy is open at a time.
func (c *Client) firstResponse(ctx context.Context, r Request) response {
	var senders sync.WaitGroup
	defer senders.Wait()
	ctx, cancel := context.WithTimeout(ctx, timing.LongestWrite)
	defer cancel()
	responses := make(chan response, 2)
	senders.Go(func() { responses <- c.send(ctx, r) })
	senders.Go(func() { c.sendCopies(ctx, r, responses) })
	return <-responses
}

func (c *Client) sendCopies(ctx context.Context, r Request, responses chan<- response) {
	wait := Quick
	for pause := firstPause; ; pause = min(2*pause, Quick) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}

		got := c.sendCopy(ctx, r)
		if ctx.Err() != nil {
			return
		}

		// An overloaded server may turn the copy away while it works on the first request. Any other
		// refusal is about the request itself.
		refusal := Refused(got.err)
		refusedForGood := refusal != nil && refusal.Code < 500 && refusal.Code != http.StatusTooManyRequests
		if got.err == nil || refusedForGood {
			responses <- got
			return
		}

		if r.CopyFailed != nil {
			r.CopyFailed(got.err)
		}
		wait = pause/2 + rand.N(pause/2)
		if refusal != nil {
			wait += refusal.RetryAfter
		}
	}
}

func (c *Client) sendCopy(ctx context.Context, r Request) response {
	ctx, cancel := context.WithTimeout(ctx, copyLimit)
	defer cancel()
	if r.Body == nil { // only the sending of a body shows that the connection exists
		return c.send(ctx, r)
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	connecting := time.AfterFunc(Quick, func() { giveUp(errNoConnection) })
	defer connecting.Stop()
	check := r.BeforeSend
	r.BeforeSend = func() error {
		connecting.Stop()
		if check == nil {
			return nil
		}
		return check()
	}
	return c.send(ctx, r)
}
