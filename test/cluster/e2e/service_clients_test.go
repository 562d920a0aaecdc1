package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/netns"
)

const (
	probeInterval = 20 * time.Millisecond
	probeTimeout  = time.Second
)

// reply is the result of one new connection to the Service.
type reply struct {
	// Sent is the time of CLOCK_BOOTTIME just before the connection was opened.
	Sent   time.Duration
	Err    error
	Name   string `json:"name"`
	Active bool   `json:"active"`
	Token  uint64 `json:"fencingToken"`
}

// serviceClient opens new connections to the Service, and stores the replies.
type serviceClient struct {
	url      string
	interval time.Duration
	http     *http.Client

	mu      sync.Mutex
	replies []reply
}

func newServiceClient(url string) *serviceClient {
	return &serviceClient{url: url, interval: probeInterval, http: &http.Client{
		Timeout:   probeTimeout,
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialService},
	}}
}

// dialService connects from a network that reaches the cluster's Services, and belongs to no node.
func dialService(ctx context.Context, _, address string) (net.Conn, error) {
	return netns.Dialer(cluster.network("client"), address)(ctx)
}

// run sends one request per interval until ctx ends. A slow request does not delay the next one.
func (p *serviceClient) run(ctx context.Context) {
	var asked sync.WaitGroup
	defer asked.Wait()
	tick := time.NewTicker(p.interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			asked.Go(func() { p.store(p.probe(ctx)) })
		}
	}
}

func (p *serviceClient) probe(ctx context.Context) reply {
	r := reply{Sent: boottime.Now()}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url, nil)
	if err != nil {
		r.Err = err
		return r
	}
	response, err := p.http.Do(request)
	if err != nil {
		r.Err = err
		return r
	}
	defer func() { _ = response.Body.Close() }()
	r.Err = json.NewDecoder(response.Body).Decode(&r)
	return r
}

func (p *serviceClient) store(r reply) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replies = append(p.replies, r)
}

// between returns the replies to the connections that were opened from one time until before
// another.
func (p *serviceClient) between(from, to time.Duration) []reply {
	p.mu.Lock()
	defer p.mu.Unlock()
	var found []reply
	for _, r := range p.replies {
		if from <= r.Sent && r.Sent < to {
			found = append(found, r)
		}
	}
	return found
}

// replyCount summarizes the results of connections.
type replyCount struct {
	All      int // connections
	Refused  int // connections without a reply
	Inactive int // replies from a Pod that was not active
	// From is the number of replies from each Pod. Why is the number of errors with each cause.
	From, Why map[string]int
}

func count(replies []reply) replyCount {
	t := replyCount{From: map[string]int{}, Why: map[string]int{}}
	for _, r := range replies {
		t.All++
		if r.Err != nil {
			t.Refused++
			t.Why[cause(r.Err)]++
			continue
		}
		t.From[r.Name]++
		if !r.Active {
			t.Inactive++
		}
	}
	return t
}

// cause returns the text of the error that caused err.
func cause(err error) string {
	var call syscall.Errno
	var wait net.Error
	switch {
	case errors.As(err, &call):
		return call.Error()
	case errors.As(err, &wait) && wait.Timeout():
		return fmt.Sprintf("nothing within %v", probeTimeout)
	}
	return err.Error()
}

func (t replyCount) String() string {
	var why []string
	for _, cause := range slices.Sorted(maps.Keys(t.Why)) {
		why = append(why, fmt.Sprintf("%s: %d", cause, t.Why[cause]))
	}
	text := fmt.Sprintf("%d: %d replies, %d of them from a Pod whose /leader was 503; %d without a reply",
		t.All, t.All-t.Refused, t.Inactive, t.Refused)
	if len(why) > 0 {
		text += " (" + strings.Join(why, ", ") + ")"
	}
	return text
}
