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

// Server resolves every name to one IPv4 address.
type Server struct {
	conn   net.PacketConn
	answer atomic.Pointer[[4]byte]
}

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
	go s.serve()
	return s
}

// Move changes the address of all names.
func (s *Server) Move(ip string) { s.answer.Store(new(netip.MustParseAddr(ip).As4())) }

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
		_, _ = s.conn.WriteTo(s.reply(query[:n]), client)
	}
}

// reply answers a query with one question (RFC 1035, section 4.1).
func (s *Server) reply(query []byte) []byte {
	const headerSize, answerCount, typeA = 12, 7, 1
	nameEnd := headerSize + bytes.IndexByte(query[headerSize:], 0) + 1
	question := query[headerSize : nameEnd+4]
	reply := slices.Concat(query[:2], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, question)
	if query[nameEnd+1] != typeA {
		return reply
	}
	reply[answerCount] = 1
	ttlAndLength := []byte{0, 0, 0, 0, 0, 4}
	return slices.Concat(reply, question, ttlAndLength, s.answer.Load()[:])
}
