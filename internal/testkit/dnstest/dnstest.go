// Package dnstest is a DNS server for tests in which a name moves.
package dnstest

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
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

// reply answers a query with one question, or returns nil.
func (s *Server) reply(query []byte) []byte {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil || len(m.Questions) != 1 {
		return nil
	}
	question := m.Questions[0]
	reply := dnsmessage.Message{Questions: m.Questions, Header: dnsmessage.Header{
		ID: m.ID, Response: true, Authoritative: true, RecursionDesired: true, RecursionAvailable: true,
	}}

	switch (*s.handling.Load())(question.Name.String()) {
	case Ignore:
		return nil
	case Deny:
		reply.RCode = dnsmessage.RCodeNameError
	case Fail:
		reply.RCode = dnsmessage.RCodeServerFailure
	case Resolve:
		reply.Answers = s.resolve(question)
	}
	packet, _ := reply.Pack() // it has only the query's name, and addresses
	return packet
}

func (s *Server) resolve(question dnsmessage.Question) (answers []dnsmessage.Resource) {
	header := dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class}
	for _, ip := range *s.answers.Load() {
		switch {
		case ip.Is4() && question.Type == dnsmessage.TypeA:
			answers = append(answers, dnsmessage.Resource{Header: header, Body: &dnsmessage.AResource{A: ip.As4()}})
		case ip.Is6() && question.Type == dnsmessage.TypeAAAA:
			answers = append(answers, dnsmessage.Resource{Header: header, Body: &dnsmessage.AAAAResource{AAAA: ip.As16()}})
		}
	}
	return answers
}
