package httpapi_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/sidecar/httpapi"
	"github.com/podlease/podlease/pkg/election"
)

// serving serves c on loopback. The function end stops the server and returns its error.
func serving(t *testing.T, c *fakeCandidate) (url string, end func() error) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- httpapi.Serve(ctx, ln, httpapi.NewHandler(c, nil)) }()
	end = func() error { cancel(); return <-ended }
	return "http://" + ln.Addr().String(), end
}

// read requests url and returns the body.
func read(t *testing.T, url string) *bufio.Reader {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return bufio.NewReader(resp.Body)
}

func TestServerEndsStreamsAndWaitingRequests(t *testing.T) {
	url, end := serving(t, newFakeCandidate(standbyLeadership("held by shop/b")))
	stream := read(t, url+"/v1/leadership?watch=true")
	if line, err := stream.ReadString('\n'); line != "event: leadership\n" {
		t.Fatalf("first line %q, %v, want the event leadership", line, err)
	}
	waited := make(chan int, 1)
	go func() {
		resp, err := http.Get(url + "/v1/leadership?wait=active&timeout=10m")
		if err != nil {
			waited <- 0
			return
		}
		resp.Body.Close()
		waited <- resp.StatusCode
	}()
	if err := end(); err != nil {
		t.Errorf("the server ended with %v, want no error", err)
	}
	if _, err := io.ReadAll(stream); err != nil {
		t.Errorf("the stream was cut off: %v", err)
	}
	if status := <-waited; status == http.StatusOK {
		t.Error("a waiting request got status 200 although the candidate is not active")
	}
}

func TestErrorOfTheListenerNamesItsAddress(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ln.Close()
	err = httpapi.Serve(t.Context(), ln, http.NotFoundHandler())
	if err == nil || !strings.Contains(err.Error(), ln.Addr().String()) {
		t.Errorf("error %v does not name the address", err)
	}
}

// pipes is a listener with connections in memory, so that their deadlines use virtual time.
type pipes struct {
	conns chan net.Conn
	done  chan struct{}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error   { close(p.done); return nil }
func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

// ask sends a request on a new connection.
func (p *pipes) ask(t *testing.T, target string) *bufio.Reader {
	t.Helper()
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close() })
	p.conns <- server
	if _, err := io.WriteString(client, "GET "+target+" HTTP/1.1\r\nHost: pod\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	return bufio.NewReader(client)
}

// inMemory calls during while a server with this leadership runs in virtual time.
func inMemory(t *testing.T, leadership election.Leadership, during func(t *testing.T, p *pipes)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &pipes{conns: make(chan net.Conn), done: make(chan struct{})}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- httpapi.Serve(ctx, p, httpapi.NewHandler(newFakeCandidate(leadership), nil)) }()
		during(t, p)
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the server ended with %v, want no error", err)
		}
	})
}

func TestEventStreamOutlivesTheWriteTimeout(t *testing.T) {
	inMemory(t, standbyLeadership("held by shop/b"), func(t *testing.T, p *pipes) {
		stream := p.ask(t, "/v1/leadership?watch=true")
		start := time.Now()
		for time.Since(start) < 10*time.Minute {
			if _, err := stream.ReadString('\n'); err != nil {
				t.Fatalf("after %v: %v, want a comment or an event", time.Since(start), err)
			}
		}
	})
}

func TestAWaitLongerThanTheWriteTimeoutIsAnswered(t *testing.T) {
	inMemory(t, standbyLeadership("held by shop/b"), func(t *testing.T, p *pipes) {
		answer := p.ask(t, "/v1/leadership?wait=active&timeout=5m")
		line, err := answer.ReadString('\n')
		if err != nil || !strings.Contains(line, "504") {
			t.Fatalf("after 5 minutes: %q, %v, want the status 504", line, err)
		}
	})
}

func TestEventStreamEndsIfTheClientDoesNotRead(t *testing.T) {
	inMemory(t, standbyLeadership("held by shop/b"), func(t *testing.T, p *pipes) {
		stream := p.ask(t, "/v1/leadership?watch=true")
		time.Sleep(time.Minute) // the server's write blocks, because a pipe has no buffer
		if text, _ := io.ReadAll(stream); strings.Count(string(text), ":") > 20 {
			t.Errorf("the stream went on: %q", text)
		}
	})
}

func TestServerClosesAConnectionWithoutAHeader(t *testing.T) {
	inMemory(t, activeLeadership(), func(t *testing.T, p *pipes) {
		client, server := net.Pipe()
		p.conns <- server
		start := time.Now()
		_, err := client.Read(make([]byte, 1))
		if waited := time.Since(start); err == nil || waited > 10*time.Second {
			t.Errorf("the server closed the connection after %v (%v), want at most 10 s", waited, err)
		}
		client.Close()
	})
}
