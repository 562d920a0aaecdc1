package redisnode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
)

// A TLS handshake costs a server as much as dozens of requests. If each client replaced its
// connection after a late reply, a fleet would keep a slow server busy with handshakes for ever. So a
// node that dials TLS itself keeps a connection whose server is only slow. This file
// says how long, backlog.go applies that to requests, and dial.go to handshakes.
//
// That changes no vote: a request still fails at the node timeout.
const (
	// silenceLimit is how long a connection may be silent if its last reply was in time. It is short,
	// because a proxy also acknowledges bytes for a dead server.
	silenceLimit = 5 * time.Second
	// slowLimit is how long a server has for a handshake, and for a reply after a late one.
	slowLimit = 30 * time.Second
	// pathInterval is the time between two calls of checkPath during a wait.
	pathInterval = time.Second
	// longestDialPause bounds the pause of a dialPacer. A server that returns stays unnoticed for so long.
	longestDialPause = 8 * time.Second
)

var (
	errServerLate     = deadlineError("the server accepts connections, but does not answer in time")
	errUnacknowledged = deadlineError("the server's machine does not acknowledge what the client sends")
	errLeaseAtRisk    = fmt.Errorf("%w: a lease cannot wait for it any longer", errServerLate)
)

// silenceError says that the server at this address has been silent for too long.
type silenceError struct{ server net.Addr }

func (silenceError) Error() string { return errServerLate.Error() }

func (silenceError) Unwrap() error { return errServerLate }

// leaseAtRisk reports whether req is one of the last renewals that a new connection could deliver
// before the lease ends. A holder repeats a failed renewal after a node timeout or at most TTL/12, so
// at least two of them fall into this time.
func (n *Node) leaseAtRisk(req *redlock.Request) bool {
	timeToReconnect := max(1500*time.Millisecond, req.TTL/6, 2*n.cfg.NodeTimeout)
	return req.HeldFor > 0 && req.HeldFor <= timeToReconnect
}

// noteRenewal records that a caller holds a lease. If the lease is at risk, noteRenewal ends the wait
// for a slow server. It needs n.mu.
func (n *Node) noteRenewal(req *redlock.Request, now time.Time) {
	if ends := now.Add(req.HeldFor); ends.After(n.heldUntil) {
		n.heldUntil = ends
	}
	if !n.leaseAtRisk(req) {
		return
	}
	if s := n.session; s != nil && s.mayBeDead(now) {
		s.fail(errLeaseAtRisk)
	}
	if n.attempt != nil && n.attempt.late {
		n.attempt.cancel(errLeaseAtRisk)
	}
}

// servesLease reports whether a caller of this node holds a lease.
func (n *Node) servesLease() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Now().Before(n.heldUntil)
}

// watchPath returns the first error of checkPath, or the cause of ctx when that ends.
func (n *Node) watchPath(ctx context.Context, conn net.Conn) error {
	for ctx.Err() == nil {
		if err := n.checkPath(ctx, conn); err != nil {
			return err
		}
		sleep(ctx, pathInterval)
	}
	return context.Cause(ctx)
}

// checkPath returns why a silent connection does not lead to the server, or nil if the server may
// only be slow.
func (n *Node) checkPath(ctx context.Context, conn net.Conn) error {
	if !acknowledged(conn) {
		sleep(ctx, n.cfg.NodeTimeout) // the bytes may have left a moment ago
		// After a partition, TCP's retransmissions would come seconds later than a new connection.
		if ctx.Err() == nil && !acknowledged(conn) {
			return errUnacknowledged
		}
	}
	if n.nameHasLeft(ctx, conn.RemoteAddr()) {
		return errReconnect
	}
	return nil
}

// nameHasLeft reports whether the node's name now leads only to other addresses. An error of the DNS
// says nothing.
func (n *Node) nameHasLeft(ctx context.Context, server net.Addr) bool {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.DialTimeout)
	defer cancel()
	answers, err := n.lookUp(ctx)
	tcp, isTCP := server.(*net.TCPAddr)
	return err == nil && isTCP && !slices.ContainsFunc(answers, tcp.IP.Equal)
}

// dialPacer counts the connections in a row that have cost a server a TLS handshake in vain: the
// server left them without an answer, or one side rejected the other.
type dialPacer struct {
	failures  int
	pauseEnds time.Time
	silent    net.Addr // the server, if the last failure was a silence
}

// pace notes in p why a connection, or an attempt to connect, has ended.
func (n *Node) pace(p *dialPacer, err error) {
	silence, isSilence := errors.AsType[silenceError](err)
	wastedHandshake := n.keepsSlowConnections && (isSilence || isRejection(err))
	if !wastedHandshake {
		// A restarting server, or its proxy, refuses, resets or closes connections. That costs it nothing,
		// and its quarantine begins only when the node has seen it.
		*p = dialPacer{}
		return
	}
	p.failures++
	p.silent = silence.server
	if p.failures > 1 { // one failure may be the fault of that connection
		pause := min(time.Second<<min(p.failures-1, 10), longestDialPause)
		p.pauseEnds = time.Now().Add(jitter(pause))
	}
}

// isRejection reports whether a connection has ended with a bad certificate, a TLS alert or an error
// reply. The next one will probably end in the same way.
func isRejection(err error) bool {
	_, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	return badCertificate || isAlert(err) || isReply(err) || errors.Is(err, errAfterRefusal)
}

// pauses reports whether the next connection has to wait.
func (p *dialPacer) pauses() bool { return time.Now().Before(p.pauseEnds) }

// awaitTurn waits for the pause of p, and so leaves the server to the holders of leases.
func (n *Node) awaitTurn(ctx context.Context, p dialPacer) {
	ctx, cancel := context.WithDeadline(ctx, p.pauseEnds)
	defer cancel()
	for ctx.Err() == nil && !n.servesLease() {
		// A rejection may last for days, and must not cost the DNS a look-up each second.
		if p.silent != nil && n.nameHasLeft(ctx, p.silent) {
			return
		}
		sleep(ctx, pathInterval)
	}
}
