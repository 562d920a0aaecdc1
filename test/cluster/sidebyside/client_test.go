package sidebyside_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/netns"
	"github.com/podlease/podlease/internal/testkit/testcluster"
)

// client begins a request at each interval, even while earlier ones are open.
type client struct {
	interval, timeout time.Duration
	request           func(context.Context, *side) error
}

// get returns a client that requests a path five times a second, each time on a new connection. A
// request fails unless its whole answer arrives within 15 s, with status 200.
func get(path string) *client {
	return &client{200 * time.Millisecond, 15 * time.Second, func(ctx context.Context, s *side) error {
		return s.send(ctx, http.MethodGet, path, "")
	}}
}

// every returns a copy of the client with another interval.
func (c client) every(interval time.Duration) *client {
	c.interval = interval
	return &c
}

// within returns a copy of the client with another timeout.
func (c client) within(timeout time.Duration) *client {
	c.timeout = timeout
	return &c
}

// dial connects to the Service from safeNode.
func (s *side) dial(ctx context.Context) (net.Conn, error) {
	return netns.Dialer(netns.OfNode(safeNode), s.address)(ctx)
}

func (s *side) send(ctx context.Context, method, path, body string) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+s.address+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	transport := http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return s.dial(ctx) },
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// program runs a program of appsImage in the network of safeNode.
func (s *side) program(ctx context.Context, args ...string) (string, error) {
	return testcluster.Run(ctx, "", "nsenter",
		slices.Concat([]string{"--net=" + netns.OfNode(safeNode), "chroot", s.cluster.root}, args)...)
}

// startClient starts the row's client. stop waits for the open requests.
func (s *side) startClient() (stop func()) {
	c := s.row.client
	if c == nil {
		return func() {}
	}
	sending, cancel := context.WithCancel(s.ctx)
	var open sync.WaitGroup
	open.Go(func() {
		for tick := time.Tick(c.interval); sending.Err() == nil; <-tick {
			open.Go(func() {
				ctx, cancel := context.WithTimeout(s.ctx, c.timeout)
				defer cancel()
				sent := boottime.Now()
				err := c.request(ctx, s)
				s.requests.add(request{sent, boottime.Now(), err})
			})
		}
	})
	return func() {
		cancel()
		open.Wait()
	}
}

// request is a request that has ended.
type request struct {
	sent, ended time.Duration
	err         error
}

type requestLog struct {
	mu   sync.Mutex
	list []request
}

func (l *requestLog) add(r request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, r)
}

func (l *requestLog) all() []request {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.list)
}

// timeline lists each request that fared differently from the one before it.
func (l *requestLog) timeline() string {
	all := slices.SortedFunc(slices.Values(l.all()), func(a, b request) int { return cmp.Compare(a.sent, b.sent) })
	alike := func(a, b request) bool {
		return (a.err == nil) == (b.err == nil) && (a.ended-a.sent-b.ended+b.sent).Abs() < time.Second
	}
	var text strings.Builder
	for _, r := range slices.CompactFunc(all, alike) {
		fmt.Fprintf(&text, "request at %s: %s, error %v\n", wallTime(r.sent), seconds(r.ended-r.sent), r.err)
	}
	return text.String()
}
