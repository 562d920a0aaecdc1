// Package dnstest is a DNS server for tests in which a name moves.
package dnstest

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
)

// Server resolves every name to the same addresses.
type Server struct {
	conn     net.PacketConn
	answers  atomic.Pointer[[]netip.Addr]
	handling atomic.Pointer[func(name string) Handling]
}

// Handling is what the server does with a query.
type Handling uint8

// The handlings.
const (
	Resolve Handling = iota
	Deny             // reply that the name does not exist
	Fail             // reply that the server has failed
	Ignore           // send no reply
)

// Start listens at a UDP address, and resolves names to 127.0.0.1. The test closes the server.
func Start(tb testing.TB, addr string) *Server {
	tb.Helper()
	conn, err := new(net.ListenConfig).ListenPacket(context.Background(), "udp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() })
	s := &Server{conn: conn}
	s.Move("127.0.0.1")
	s.Handle(func(string) Handling { return Resolve })
	go s.serve()
	return s
}

// Move changes the addresses of all names. The server keeps their order.
func (s *Server) Move(ips ...string) {
	var answers []netip.Addr
	for _, ip := range ips {
		answers = append(answers, netip.MustParseAddr(ip))
	}
	s.answers.Store(&answers)
}

// Handle lets choose decide on each query. The name has a final dot.
func (s *Server) Handle(choose func(name string) Handling) { s.handling.Store(&choose) }

// Dial connects a resolver to this server.
func (s *Server) Dial(ctx context.Context) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "udp", s.conn.LocalAddr().String())
}

func (s *Server) serve() {
	query := make([]byte, 1500)
	for {
		n, client, err := s.conn.ReadFrom(query)
		if err != nil {
			return
		}
		if reply := s.reply(query[:n]); reply != nil {
			_, _ = s.conn.WriteTo(reply, client)
		}
	}
}

// reply answers a query with one question (RFC 1035, section 4.1), or returns nil.
func (s *Server) reply(query []byte) []byte {
	const headerSize, responseCode, answerCount, typeA, typeAAAA = 12, 3, 7, 1, 28
	const serverFailure, nameError = 2, 3
	nameEnd := headerSize + bytes.IndexByte(query[headerSize:], 0) + 1
	question := query[headerSize : nameEnd+4]
	reply := slices.Concat(query[:2], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, question)

	switch (*s.handling.Load())(nameOf(question)) {
	case Ignore:
		return nil
	case Deny:
		reply[responseCode] |= nameError
		return reply
	case Fail:
		reply[responseCode] |= serverFailure
		return reply
	case Resolve:
	}

	for _, answer := range *s.answers.Load() {
		kind, length := byte(typeAAAA), byte(net.IPv6len)
		if answer.Is4() {
			kind, length = typeA, net.IPv4len
		}
		if kind == query[nameEnd+1] {
			reply[answerCount]++
			ttlAndLength := []byte{0, 0, 0, 0, 0, length}
			reply = slices.Concat(reply, question, ttlAndLength, answer.AsSlice())
		}
	}
	return reply
}

func nameOf(question []byte) string {
	var name []byte
	for rest := question; rest[0] != 0; rest = rest[1+rest[0]:] {
		name = append(name, rest[1:1+rest[0]]...)
		name = append(name, '.')
	}
	return string(name)
}
