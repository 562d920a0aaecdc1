package httpapi_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/sidecar/httpapi"
	"github.com/podlease/podlease/internal/testkit/need"
)

// floodSize returns how many connections the test opens. Each is a file on both sides. With a limit of
// 1024 files, they are still twice as many as the server keeps.
func floodSize(t *testing.T) uint64 {
	t.Helper()
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	return min(4000, files.Cur/2)
}

// remoteAddress returns an address of this machine that is not loopback.
func remoteAddress(t *testing.T) string {
	t.Helper()
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil && !n.IP.IsLoopback() {
			return n.IP.String()
		}
	}
	need.Skip(t, "this machine has only loopback addresses")
	return ""
}

func TestServerAnswersDuringAFloodOfConnections(t *testing.T) {
	remote := remoteAddress(t)
	ln, err := net.Listen("tcp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(ln.Addr().(*net.TCPAddr).Port)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- httpapi.Serve(ctx, ln, httpapi.NewHandler(newFakeCandidate(activeLeadership()), nil))
	}()

	var idle []net.Conn
	for range floodSize(t) {
		c, err := net.Dial("tcp", net.JoinHostPort(remote, port))
		if err != nil {
			t.Fatal(err)
		}
		// Asking only at the end would measure how fast this machine accepts the whole backlog.
		if idle = append(idle, c); len(idle)%100 == 0 {
			expectReply(t, "the kubelet", net.JoinHostPort(remote, port))
			expectReply(t, "the app", net.JoinHostPort("127.0.0.1", port))
		}
	}
	if n := stillOpen(idle); n > 256 {
		t.Errorf("the server keeps %d idle connections open, want at most 256", n)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("the server ended with %v", err)
	}
}

func expectReply(t *testing.T, client, address string) {
	t.Helper()
	fresh := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Second}
	resp, err := fresh.Get("http://" + address + "/leader")
	if err != nil {
		t.Fatalf("%s gets no reply: %v", client, err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("%s gets %s", client, resp.Status)
	}
}

// Few costly requests would use up the CPU with which the sidecar renews the lease.
func TestServerRefusesCostlyRequests(t *testing.T) {
	url, end := serving(t, newFakeCandidate(activeLeadership()))
	defer func() {
		if err := end(); err != nil {
			t.Errorf("the server ended with %v", err)
		}
	}()
	large := strings.Repeat("x", 300<<10)
	for name, tc := range map[string]struct {
		query, header string
		body          io.Reader
		want          int
	}{
		"a long query":   {strings.Repeat("%80", 1000), "", nil, http.StatusRequestURITooLong},
		"a long header":  {"", strings.Repeat("x", 9<<10), nil, http.StatusRequestHeaderFieldsTooLarge},
		"a usual header": {"", strings.Repeat("x", 1<<10), nil, http.StatusOK},
		"a small body":   {"", "", strings.NewReader("{}"), http.StatusOK},
		"a large body":   {"", "", strings.NewReader(large), http.StatusRequestEntityTooLarge},
		"many chunks":    {"", "", io.MultiReader(strings.NewReader(large)), http.StatusRequestEntityTooLarge},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/v1/leadership?"+tc.query, tc.body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Test", tc.header)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != tc.want || len(body) > 1000 {
			t.Errorf("%s: status %d with %d bytes, want %d", name, resp.StatusCode, len(body), tc.want)
		}
	}
}

// stillOpen counts the connections that the server has not closed, and closes them.
func stillOpen(all []net.Conn) int {
	var open atomic.Int64
	var reading sync.WaitGroup
	for _, c := range all {
		reading.Go(func() {
			_ = c.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := c.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
				open.Add(1)
			}
			c.Close()
		})
	}
	reading.Wait()
	return int(open.Load())
}
