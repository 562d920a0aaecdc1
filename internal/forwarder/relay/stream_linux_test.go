package relay

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// tcpStream returns a stream of the relay, and the connection at its other end.
func tcpStream(t *testing.T) (*stream, *net.TCPConn) {
	t.Helper()
	ln := listenOnLoopback(t)
	s, err := new(dialer).dial(0, anySource, ln.Addr().(*net.TCPAddr).AddrPort())
	if err != nil {
		t.Fatal(err)
	}
	peer, err := ln.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = peer.Close() })
	_ = peer.SetDeadline(time.Now().Add(time.Minute))
	return &stream{socket: s, readable: true, writable: true}, peer
}

// awaitEvent waits until the kernel has the event, and does not tell the stream.
func awaitEvent(t *testing.T, s *stream, event int16) {
	t.Helper()
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(s.socket), Events: event}}, int(time.Minute.Milliseconds()))
		if n == 1 {
			return
		}
		if !errors.Is(err, unix.EINTR) {
			t.Fatalf("the event %#x did not arrive: %v", event, err)
		}
	}
}

// The app's reset arrives after the relay's last poll, so the shutdown that passes the client's FIN on finds it first.
func TestAnAnswerKeepsItsEndIfAShutdownMeetsTheReset(t *testing.T) {
	for name, c := range map[string]struct {
		sendsFIN bool
		want     error
	}{
		"complete answer": {sendsFIN: true},
		"cut answer":      {want: unix.ECONNRESET},
	} {
		t.Run(name, func(t *testing.T) {
			fromApp, app := tcpStream(t)
			defer fromApp.reset()
			fromClient, client := tcpStream(t)
			_ = client.CloseWrite()
			_, _ = io.WriteString(app, "answer")
			if c.sendsFIN {
				_ = app.CloseWrite()
			}
			_ = app.SetLinger(0)
			_ = app.Close()
			awaitEvent(t, fromClient, unix.POLLRDHUP)
			awaitEvent(t, fromApp, unix.POLLERR)

			shared := newBuffers()
			fromClient.copyTo(fromApp, shared, largeRead)
			fromApp.note(unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLHUP)
			fromApp.copyTo(fromClient, shared, largeRead)
			fromClient.reset()

			if got, err := io.ReadAll(client); string(got) != "answer" || !errors.Is(err, c.want) {
				t.Errorf("the client got %q and the error %v, want the answer and %v", got, err, c.want)
			}
		})
	}
}
