package relay

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func listenOnLoopback(t *testing.T) *net.TCPListener {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

func TestASparePortCanBeUsedAgainAtOnce(t *testing.T) {
	ln := listenOnLoopback(t)
	uses := map[int]int{}
	for range 20 {
		d := dialer{spareUntil: time.Minute} // begins with the same port each time
		s, err := d.dial(0, anySource, ln.Addr().(*net.TCPAddr).AddrPort())
		if err != nil {
			t.Fatal(err)
		}
		conn, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		uses[s.localPort()]++
		s.deliverAfterClose()
		_ = unix.Close(int(s)) // the side that closes first keeps its port for a minute
		_, _ = io.Copy(io.Discard, conn)
		_ = conn.Close()
	}
	if len(uses) > 10 {
		t.Errorf("20 connections used the ports %v, want the same ones again", uses)
	}
}

// The listener has no options to pass on, as under gVisor.
func TestACutConnectionIsResetWithoutInheritedOptions(t *testing.T) {
	ln := listenOnLoopback(t)
	client, err := net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	file, err := ln.File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	s, err := socket(file.Fd()).accept()
	if err != nil {
		t.Fatal(err)
	}
	s.reset()
	if _, err := io.ReadAll(client); !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("the client's stream ends with %v, want a reset", err)
	}
}
