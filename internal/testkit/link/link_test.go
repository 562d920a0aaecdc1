package link_test

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/accept"
	"github.com/podlease/podlease/internal/testkit/link"
)

// echo starts a server that sends back what it receives, and returns its address.
func echo(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go accept.Each(l, func(c net.Conn) { go func() { _, _ = io.Copy(c, c) }() })
	return l.Addr().String()
}

// timeout limits the wait for data that should arrive at once.
const timeout = 10 * time.Second

// client is a connection through a link to an echo server.
type client struct {
	net.Conn
	t *testing.T
}

func dial(t *testing.T, l *link.Link) client {
	t.Helper()
	c, err := net.Dial("tcp", l.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return client{c, t}
}

func (c client) send(text string) error {
	_, err := io.WriteString(c, text)
	return err
}

// receive reads the text "one", which exchange and all tests send.
func (c client) receive(within time.Duration) error {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(within))
	buf := make([]byte, 3)
	_, err := io.ReadFull(c, buf)
	if err == nil && string(buf) != "one" {
		c.t.Errorf("read %q", buf)
	}
	return err
}

func (c client) exchange() error {
	c.t.Helper()
	if err := c.send("one"); err != nil {
		return err
	}
	return c.receive(timeout)
}

func TestRestoreDeliversWhatCutHeldBack(t *testing.T) {
	for name, cut := range map[string]func(*link.Link){
		"both ways": (*link.Link).Cut,
		"requests":  func(l *link.Link) { l.CutWay(link.Requests) },
		"replies":   func(l *link.Link) { l.CutWay(link.Replies) },
	} {
		t.Run(name, func(t *testing.T) {
			l := link.Start(t, echo(t))
			c := dial(t, l)
			if err := c.exchange(); err != nil {
				t.Fatal(err)
			}
			cut(l)
			if err := c.send("one"); err != nil {
				t.Fatal(err)
			}
			if err := c.receive(50 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatalf("through a cut link: %v, want a timeout", err)
			}
			l.Restore()
			if err := c.receive(timeout); err != nil {
				t.Fatalf("after Restore: %v, want the data that the link held back", err)
			}
		})
	}
}

func TestBreakLosesWhatWasHeldBack(t *testing.T) {
	l := link.Start(t, echo(t))
	c := dial(t, l)
	if err := c.exchange(); err != nil {
		t.Fatal(err)
	}
	l.CutWay(link.Replies)
	if err := c.send("one"); err != nil {
		t.Fatal(err)
	}
	l.Break()
	l.Restore()
	if err := c.receive(timeout); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("on a reset connection: %v, want an error other than a timeout", err)
	}
	if err := dial(t, l).exchange(); err != nil {
		t.Fatalf("a new connection: %v", err)
	}
}

func TestHalfOpenConnectionsStayOpenWithoutData(t *testing.T) {
	l := link.Start(t, echo(t))
	c := dial(t, l)
	if err := c.exchange(); err != nil {
		t.Fatal(err)
	}
	l.HalfOpen()
	for range 3 {
		if err := c.send("one"); err != nil {
			t.Fatalf("the client got an error on a half-open connection: %v", err)
		}
		if err := c.receive(20 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("on a half-open connection: %v, want a timeout", err)
		}
	}
	if err := dial(t, l).exchange(); err != nil {
		t.Fatalf("a new connection: %v", err)
	}
}

func TestSlowDelaysEachDirection(t *testing.T) {
	l := link.Start(t, echo(t))
	c := dial(t, l)
	l.Slow(50*time.Millisecond, 10*time.Millisecond)
	began := time.Now()
	if err := c.exchange(); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < 100*time.Millisecond {
		t.Errorf("the round trip took %v, want at least 100ms", took)
	}
}

func TestOnNextRequestIsCalledOnceBeforeTheServerGetsTheRequest(t *testing.T) {
	l := link.Start(t, echo(t))
	c := dial(t, l)
	called, proceed := make(chan struct{}, 2), make(chan struct{})
	l.OnNextRequest(func() {
		called <- struct{}{}
		<-proceed
	})
	if err := c.send("one"); err != nil {
		t.Fatal(err)
	}
	<-called
	if err := c.receive(20 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("before the function returned: %v, want a timeout", err)
	}
	close(proceed)
	if err := c.receive(timeout); err != nil {
		t.Fatal(err)
	}
	if err := c.exchange(); err != nil {
		t.Fatal(err)
	}
	if len(called) != 0 {
		t.Error("the function was called twice")
	}
}
