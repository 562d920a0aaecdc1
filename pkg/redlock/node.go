package redlock

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// Node is one independent lock server. Package
// [github.com/podlease/podlease/pkg/redlock/redisnode] implements it for Redis.
//
// An implementation keeps the requests of one key in order: the server never executes a release
// before a take that was sent earlier, unless the connection broke in between.
//
// If a Node has a method Reconnect(), the Locker calls it after [ErrSecondHolder]. It must return at
// once. Later requests must reach the server that the node's name leads to now.
type Node interface {
	// Name names the node in messages and metrics. It is unique within a list.
	Name() string
	// Send starts a request and returns at once. It calls done exactly once, with the reply or
	// an error, possibly before it returns and possibly from another goroutine. It may report
	// late that the request's deadline has passed, but must not start the request after it.
	//
	// An error is either a *NodeError or wraps one. One that wraps ErrNotSent says that the node
	// has not received the request. After any other error the outcome is unknown.
	Send(req Request, done func(Reply, error))
	// Subscribe delivers the notices of a channel until ctx ends. It blocks, and reconnects by
	// itself. Messages that were sent while it was not connected are lost.
	Subscribe(ctx context.Context, channel string, deliver func(Notice))
}

// Connector is a Node that connects in the background. [Locker.TryAcquire] waits for it.
type Connector interface {
	// Connecting returns a channel that is closed when the present attempt to connect has ended.
	// It returns nil if the node is connected, or is known to be unreachable.
	Connecting() <-chan struct{}
}

// Op is what a Request asks for.
type Op string

// The operations of a node.
const (
	// OpTake sets or extends the key. It is idempotent, so the caller can repeat it after a lost
	// reply.
	OpTake Op = "take"
	// OpProbe reads the state of the lock, and changes nothing.
	OpProbe Op = "probe"
	// OpRelease deletes the key if it holds the request's token, and publishes the
	// notice if the request carries one.
	OpRelease Op = "release"
)

// Keys are the names that one lock uses on every node. A candidate writes Lock and Fence when it
// gets a vote, and the holder writes Run. All candidates read these three, and podlease status
// reads the first two. A release publishes on the channels, and standbys listen there.
type Keys struct {
	Lock    string // the lease
	Fence   string // the counter of fencing tokens
	Channel string // the first channel for release notices; see NoticeChannel
	Run     string // the record of a run that succeeded; empty if the lock is not for a run
}

// A hand-over is faster if few standbys react to the release notice at once. So each standby
// listens on one of several channels, and each channel has half as many listeners as the one
// before. A node publishes the notice on the last channel first, and stops when EnoughReceivers
// standbys have received it. More would split the votes. One would not be enough, because some may be
// frozen or cut off. Each notice says how many standbys received it earlier, because those contend first.
const (
	NoticeChannels  = 8
	EnoughReceivers = 16
)

// NoticeChannel returns the name of channel i, counted from 0.
func (k Keys) NoticeChannel(i int) string {
	if i == 0 {
		return k.Channel
	}
	return k.Channel + ":" + strconv.Itoa(i)
}

// Request is one operation on one lock at one node.
type Request struct {
	Op    Op
	Keys  Keys
	Token string        // the attempt's token; for OpProbe it may be empty
	TTL   time.Duration // the expiry of the key
	// Deadline is when the caller stops waiting.
	Deadline time.Time
	// HeldFor is how much longer the caller holds its lease if this renewal fails; 0 without a lease. A
	// Node may use it to decide when it replaces a silent connection.
	HeldFor time.Duration

	// MatureServerID is the run_id of a server that the caller has watched for a quarantine. That
	// server may set an absent key. It is empty if there is no such server.
	MatureServerID string
	// Unseen says that the caller has never seen this node. Then the server's uptime may prove that
	// it is mature. One second of the uptime does not count, because the server counts whole
	// seconds.
	Unseen bool
	// Quarantine is how long a server must have been up to be mature. 0 makes every
	// server mature.
	Quarantine time.Duration
	// Fresh says that the node cannot have this token yet. The node may then use a faster script,
	// with the same result.
	Fresh bool
	// HaveVote says that the caller has a valid vote at this node. If the key is absent, the server
	// lost the caller's key, so it may set the key again even in quarantine.
	HaveVote bool
	// NotAfter is the node's time, in µs since 1970, after which the node no longer sets an absent
	// key. So a delayed request cannot block the lock. It does not affect renewals. 0 means no
	// limit.
	NotAfter int64
	// Fence is the proposed fencing token; 0 does not change the counter.
	Fence uint64
	// FenceLife lets the counter expire, at least this long after the take and after the node's
	// clock has passed its value. An absent counter then counts as the node's time less FenceLife,
	// which no expired counter exceeds (rule 17). With 0, the counter never expires.
	FenceLife time.Duration
	// Record is written at Keys.Run if the node grants the vote, and kept for KeepFor. Empty writes
	// nothing (rule 21).
	Record  string
	KeepFor time.Duration
	// Notice is published when OpRelease has deleted the key. Empty publishes nothing.
	Notice string
	// Announce makes OpRelease publish the notice also if the key is absent, because an earlier
	// release without a notice has deleted it.
	Announce bool
}

// Outcome is what a node did with a Request.
type Outcome uint8

// The outcomes.
const (
	// Taken: the key was absent and now holds the token.
	Taken Outcome = iota + 1
	// Extended: the key already held the token, and now expires after another TTL.
	Extended
	// Held: the key holds another token; see Reply.Owner and Reply.PTTL.
	Held
	// Absent: there is no key. A take has this outcome if the node is in quarantine.
	Absent
	// Late: the key is absent and the node's time is past Request.NotAfter.
	Late
	// Released: the key was deleted.
	Released
	// Gone: there was no such key, or it held another token. A release with this outcome is a
	// success.
	Gone
)

// grants reports whether the key holds the request's token.
func (o Outcome) grants() bool { return o == Taken || o == Extended }

// NoExpiry is the PTTL of a key that never expires. No Redlock client leaves such a key, so a
// person has to delete it.
const NoExpiry = time.Duration(-1)

// Reply is a node's answer.
type Reply struct {
	Outcome Outcome
	Owner   string        // with Held: the value of the key; otherwise empty
	PTTL    time.Duration // with Held: the time until the key expires, or NoExpiry
	// ServerID identifies the process of the server, so it changes with every start. If the Redis
	// user may not run INFO, ServerID identifies the connection, which ends with the process.
	ServerID string
	// KnownFor is how long ago the Node first saw this ServerID, with no other one since. A Node
	// that connects by itself sees a new server before the next request. It is 0 if that is unknown.
	KnownFor time.Duration
	// NoInfo says that the Redis user may not run INFO.
	NoInfo bool
	// InQuarantine says that the server does not set an absent key, because the caller does not
	// know whether the server is mature.
	InQuarantine bool
	// Uptime is how long the server has been up, in whole seconds rounded down. It is negative if
	// the server does not report it.
	Uptime time.Duration
	// Time is the node's clock in µs since 1970.
	Time int64
	// Fence is the number that the node stores for this lock; 0 if there is none.
	Fence uint64
	// Record is the value of Keys.Run after the request, or empty. A release does not read it.
	Record string
	// Standbys is how many standbys received the notice of a release. If it is 0, the Locker's
	// next caller contends at once.
	Standbys int
}

// Notice is one event of a subscription.
type Notice struct {
	// Subscribed says that the subscription delivers messages from now on. Earlier ones may be lost,
	// so the candidate must probe the lock. The other fields are then empty.
	Subscribed bool
	Message    string
	Before     int // how many standbys received the message earlier
}

// ErrNotSent is in the error of a request that the node has not received.
var ErrNotSent = errors.New("not sent")

// ErrorKind says what is wrong with a node. Metrics use the values, so they do not change between
// releases.
type ErrorKind string

// The kinds of node errors.
const (
	KindTimeout    ErrorKind = "timeout"    // no reply in time
	KindConnection ErrorKind = "connection" // refused, reset, unknown host
	KindTLS        ErrorKind = "tls"        // only one side uses TLS, or a certificate is invalid
	KindAuth       ErrorKind = "auth"       // user or password refused
	KindPermission ErrorKind = "permission" // the ACL forbids a command, key or channel
	KindReadOnly   ErrorKind = "readonly"   // the server refuses writes, for example because it is a replica
	KindLoading    ErrorKind = "loading"    // the server still loads its data, or is busy with a script
	KindMemory     ErrorKind = "memory"     // the server refuses writes: out of memory, or its disk fails
	KindWrongType  ErrorKind = "wrongtype"  // another program uses the key, or the fencing counter is unusable
	KindUnfit      ErrorKind = "unfit"      // the node is ineligible: for example a replica or a cluster member
	KindNoExpiry   ErrorKind = "noexpiry"   // the key belongs to another program and never expires
	KindOther      ErrorKind = "other"      // any other error reply of the server
)

// NodeError is a request that failed at one node.
type NodeError struct {
	// Node is the name of the node.
	Node string
	// Kind says what is wrong with the node.
	Kind ErrorKind
	// Hint says how to fix the error, or is empty.
	Hint string
	// Err is the error of the server or of the network.
	Err error
	// Option says which option of the Go API helps, or is empty. The error of a wait ends with it.
	Option string
}

// Error names the node and the error, and says how to fix it.
func (e *NodeError) Error() string {
	s := fmt.Sprintf("node %s: %v", e.Node, e.Err)
	if e.Hint != "" {
		s += " (" + e.Hint + ")"
	}
	return s
}

// Unwrap returns Err.
func (e *NodeError) Unwrap() error { return e.Err }
