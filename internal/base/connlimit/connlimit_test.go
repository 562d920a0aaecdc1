package connlimit_test

import (
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/podlease/podlease/internal/base/connlimit"
)

// memory is a listener of connections in memory, whose clients have any address.
type memory chan net.Conn

func (m memory) Accept() (net.Conn, error) { return <-m, nil }
func (m memory) Close() error              { return nil }
func (m memory) Addr() net.Addr            { return &net.TCPAddr{} }

type from struct {
	net.Conn
	address string
}

func (f from) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.ParseIP(f.address), Port: 40000}
}

// dialer opens connections through a limited listener.
type dialer struct {
	memory
	limited net.Listener
}

func newDialer(limit int) *dialer {
	m := make(memory, 1)
	return &dialer{memory: m, limited: connlimit.New(m, limit)}
}

// dial returns the client's side of an accepted connection.
func (d *dialer) dial(t *testing.T, address string) (client, server net.Conn) {
	t.Helper()
	client, inner := net.Pipe()
	d.memory <- from{inner, address}
	server, err := d.limited.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return client, server
}

// works reports whether data still passes from the server to the client.
func works(client, server net.Conn) bool {
	go func() { _, _ = server.Write([]byte("x")) }()
	_, err := io.ReadFull(client, make([]byte, 1))
	return err == nil
}

func TestAFloodFromOneAddressClosesOnlyItsOwnConnections(t *testing.T) {
	d := newDialer(100)
	probe, probeServer := d.dial(t, "10.0.0.1")
	app, appServer := d.dial(t, "127.0.0.1")
	open := map[net.Conn]net.Conn{}
	for range 5000 {
		client, server := d.dial(t, "10.0.0.9")
		open[client] = server
	}
	if !works(probe, probeServer) || !works(app, appServer) {
		t.Error("the flood closed the connection of another client")
	}
	left := 0
	for client, server := range open {
		if works(client, server) {
			left++
		}
	}
	if left != 99 {
		t.Errorf("%d connections of the flood are open, want 99", left)
	}
}

func TestAFloodFromManyAddressesDoesNotCloseTheNewestConnection(t *testing.T) {
	d := newDialer(100)
	app, appServer := d.dial(t, "::1")
	for i := range 1000 {
		d.dial(t, fmt.Sprintf("10.1.%d.%d", i/250, i%250))
	}
	probe, probeServer := d.dial(t, "10.0.0.1")
	for i := range 90 {
		d.dial(t, fmt.Sprintf("10.2.0.%d", i))
	}
	if !works(probe, probeServer) {
		t.Error("a new connection closed before 100 newer ones existed")
	}
	if !works(app, appServer) {
		t.Error("remote clients closed a connection from loopback")
	}
}

func TestClosedConnectionsMakeRoom(t *testing.T) {
	d := newDialer(2)
	first, firstServer := d.dial(t, "10.0.0.1")
	for range 10 {
		_, server := d.dial(t, "10.0.0.1")
		server.Close()
		server.Close()
	}
	if !works(first, firstServer) {
		t.Error("closed connections still count")
	}
}

func TestReservedConnectionsHaveTheirOwnLimit(t *testing.T) {
	d := newDialer(2)
	reserved := func() (client, server net.Conn) {
		client, server = d.dial(t, "10.0.0.1")
		connlimit.Reserve(server)
		return client, server
	}
	first, firstServer := reserved()
	for i := range 10 {
		d.dial(t, fmt.Sprint("10.1.0.", i))
		if _, server := reserved(); server.Close() != nil {
			t.Error("a reserved connection does not close")
		}
	}
	if !works(first, firstServer) {
		t.Error("other clients, or closed connections, have taken a reserved place")
	}
	reserved()
	reserved()
	if works(first, firstServer) {
		t.Error("three reserved connections are open, want 2")
	}
}
