package redisnode

import (
	"context"
	"errors"
	"net"
)

// knownServer is the server of the last connection.
type knownServer struct{ endpoint, serverID string }

// dialServer connects to the address of the node. If the DNS does not resolve the name, it connects
// to the server of the last connection, so that an outage of the DNS costs no lease. Another server
// may have that address now. So dialServer then returns the error of the DNS as unresolved, and the
// caller must compare the run_id. A subscription need not, because a wrong notice only starts an
// attempt.
func (n *Node) dialServer(ctx context.Context) (conn net.Conn, unresolved, err error) {
	known := n.known.Load()
	if known == nil {
		conn, err = n.dialByName(ctx)
		return conn, nil, err
	}
	// This leaves time for the known server. It is more than a second, because a busy server may drop
	// the first packet of a connection, and TCP sends another one after a second.
	resolving, cancel := context.WithTimeout(ctx, n.cfg.DialTimeout*3/4)
	defer cancel()
	conn, err = n.dialByName(resolving)
	if _, fromDNS := errors.AsType[*net.DNSError](err); !fromDNS {
		return conn, nil, err
	}
	conn, errKnown := n.cfg.Dial(ctx, n.addr.Network, known.endpoint)
	if errKnown != nil {
		return nil, nil, err
	}
	return conn, err, nil
}

// remember notes which server this session has. Without a run_id, a later connection could not tell
// it from another one. The dialer of Config.Client gets only its own address, because the peer of its
// connection may be a proxy.
func (n *Node) remember(s *session) {
	if s.serverID != "" && n.cfg.Client == nil {
		n.known.Store(&knownServer{s.raw.RemoteAddr().String(), s.serverID})
	}
}
