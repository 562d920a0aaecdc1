package redlock

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/lease/inmemory"
	"github.com/podlease/podlease/internal/lease/naming"
	"github.com/podlease/podlease/internal/lease/timing"
)

// MinTTL is the shortest TTL. With a shorter one, the allowance for drift would be too small for
// the resolution of the nodes' clocks.
const MinTTL = timing.MinTTL

// Off turns off the Quarantine or the StopBudget in [Options]. Without a quarantine, a lock can have two
// holders after nodes have restarted. Without a stop budget, the work has no time to stop after a loss.
const Off = time.Duration(math.MinInt64)

// NoPrefix is the KeyPrefix of keys that begin with the lock's name. Such a Locker does not exclude a
// sidecar, which always has a prefix.
const NoPrefix = "\x00"

// Options configure a Locker. The comments describe what [New] does with a zero value.
// [github.com/podlease/podlease/pkg/redislock.Open] has more defaults.
type Options struct {
	// TTL is how long a lease lasts without renewal, at least MinTTL.
	TTL time.Duration
	// RenewInterval is how often the holder renews its lease; 0 means TTL/5.
	RenewInterval time.Duration
	// StopBudget is the time that the workload has to stop: a lease ends this long before another
	// candidate can acquire it. A negative value is never safe. Tests use it to cause two holders.
	StopBudget time.Duration
	// NodeTimeout bounds one request at one node; 0 means 200 ms, but at least TTL/50 (up to
	// 500 ms) and at most TTL/10.
	NodeTimeout time.Duration
	// Quarantine is how long a node must be up before it grants a new lease. It must cover the
	// longest TTL of any candidate of the lock. Off is safe only with nodes that never lose a key.
	Quarantine time.Duration
	// KeyPrefix begins the names of all keys and channels.
	KeyPrefix string
	// BareKey uses the lock's name itself as its key, to share it with other Redlock
	// clients; the fence and the channel keep the prefix.
	BareKey bool
	// Identity names this candidate for people. All clients of a node can read it.
	Identity string
	// NoFencing turns off fencing tokens.
	NoFencing bool
	// ExpireCounters lets the fencing counter of an idle lock expire after a quarantine. Otherwise
	// each name leaves a key on the nodes for ever. Fencing tokens still grow. Use it only if all
	// candidates of a lock have it.
	ExpireCounters bool
	// RunID names one run of scheduled work, such as its scheduled time. The lease is then for that
	// run only: see Lease.RecordRun. Empty means that the lease is not for a run.
	RunID string
	// KeepFor is how long the nodes remember that the run has succeeded; 0 means a day.
	KeepFor time.Duration
	// RecordNote follows the identity and the time in RanError.Record. Only its first 80 characters count.
	RecordNote string
	// Clock is a monotonic clock that also runs while the machine is suspended; nil means the
	// kernel's, or the virtual time inside a bubble of testing/synctest.
	Clock func() time.Duration
	// OnRound, if not nil, is called after each attempt and each renewal. It must not block.
	OnRound func(Round)
	// CloseNodes makes Locker.Close also close each node that is an io.Closer.
	CloseNodes bool
}

// Round is one attempt to acquire a lease, or one renewal.
type Round struct {
	// Renewal is true for a renewal.
	Renewal bool
	// Took is the time from the first request until the result was known, by
	// Options.Clock.
	Took time.Duration
	// Result says how the round ended.
	Result Result
}

// Result says how a round ended. Metrics use the values, so they do not change between releases.
type Result string

// The results of rounds.
const (
	ResultWon      Result = "acquired"  // acquired, or renewed
	ResultHeld     Result = "held"      // another candidate has a quorum, or the vote of the node that decides
	ResultSplit    Result = "split"     // several candidates split the votes
	ResultNoQuorum Result = "no-quorum" // too few nodes answered, or could grant a new lease
	ResultLost     Result = "lost"      // the lease ended during a renewal
	ResultError    Result = "error"     // the caller stopped contending
)

// Locker acquires leases on a fixed list of nodes. It is safe for concurrent use.
type Locker struct {
	nodes  []Node
	opt    Options
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	nodesClosed sync.Once

	mu        sync.Mutex // guards everything below, and all contenders
	servers   servers
	outboxes  []outbox          // by node
	open      int               // requests and subscriptions that Close waits for
	working   int               // calls of DelayClose whose work has not ended
	idle      sync.Cond         // signals that open or working has become 0
	queues    map[string]*queue // by lock
	admission admission
	released  lastRelease
}

// New returns a Locker for a list of nodes. The quorum is a majority of this list, even if nodes
// fail. An error names the invalid option, its value and the allowed values.
//
// You must choose the Quarantine, the StopBudget and the KeyPrefix, or turn them off by name. Only on the
// nodes of redlocktest may they be zero. [github.com/podlease/podlease/pkg/redislock.Open] has defaults.
func New(nodes []Node, opt Options) (*Locker, error) {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Name()
	}
	unset := opt.unset()
	opt = opt.withoutNames()
	if err := opt.validate(names); err != nil {
		return nil, fmt.Errorf("redlock: %w", err)
	}
	if len(unset) > 0 && slices.ContainsFunc(nodes, func(n Node) bool { return !inmemory.Is(n) }) {
		return nil, fmt.Errorf("redlock: the options lack %s, so a lock could have two holders: use redislock.Open, which "+
			"has safe defaults, or set them; redlock.Off turns a time off, and redlock.NoPrefix keeps the keys of a "+
			"program that has had no prefix", strings.Join(unset, ", "))
	}
	opt = opt.withDefaults()
	l := &Locker{
		nodes: slices.Clone(nodes), opt: opt, servers: newServers(names, opt), outboxes: make([]outbox, len(nodes)),
		queues: map[string]*queue{}, admission: admission{admitted: map[*queue]struct{}{}},
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.idle.L = &l.mu
	return l, nil
}

// unset names the options whose zero value is unsafe on real servers.
func (o Options) unset() (names []string) {
	if o.Quarantine == 0 {
		names = append(names, "Quarantine")
	}
	if o.StopBudget == 0 {
		names = append(names, "StopBudget")
	}
	if o.KeyPrefix == "" {
		names = append(names, "KeyPrefix")
	}
	return names
}

// withoutNames replaces Off and NoPrefix by the zero values that they stand for.
func (o Options) withoutNames() Options {
	if o.Quarantine == Off {
		o.Quarantine = 0
	}
	if o.StopBudget == Off {
		o.StopBudget = 0
	}
	if o.KeyPrefix == NoPrefix {
		o.KeyPrefix = ""
	}
	return o
}

// givenTimes returns the times that the caller has chosen. It leaves out a 0 that means the default.
func (o Options) givenTimes() timing.Given {
	given := timing.Given{timing.TTL: o.TTL, timing.StopBudget: o.StopBudget, timing.Quarantine: o.Quarantine}
	if o.RenewInterval != 0 {
		given[timing.RenewInterval] = o.RenewInterval
	}
	if o.NodeTimeout != 0 {
		given[timing.NodeTimeout] = o.NodeTimeout
	}
	return given
}

func (o Options) withDefaults() Options {
	times := o.givenTimes().Times()
	o.RenewInterval = times.RenewInterval
	o.NodeTimeout = times.NodeTimeout
	if o.KeepFor == 0 {
		o.KeepFor = 24 * time.Hour
	}
	if o.Clock == nil {
		o.Clock = boottime.Clock()
	}
	return o
}

func (o Options) validate(names []string) error {
	if err := CheckNodeCount(len(names)); err != nil {
		return err
	}
	switch {
	case o.RunID != "" && !ValidRunID(o.RunID):
		return fmt.Errorf("RunID %q: must be %s", o.RunID, RunIDAllowed)
	case o.KeepFor != 0 && o.KeepFor < time.Second:
		return fmt.Errorf("KeepFor %v: must be at least 1s", o.KeepFor)
	}
	given := o.givenTimes()
	if v := given.CheckAllowingUnsafe(); v != nil {
		setting := v.Settings[0]
		return fmt.Errorf("%s %v: want %s", setting.Field(), given.Times().Of(setting), v.Want(timing.Setting.Field))
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return fmt.Errorf("node %q is in the list twice", name)
		}
	}
	return nil
}

// Options returns the options with their defaults filled in. Each one that is turned off is zero.
func (l *Locker) Options() Options { return l.opt }

// Now reads Options.Clock.
func (l *Locker) Now() time.Duration { return l.opt.Clock() }

// Size returns the number of nodes.
func (l *Locker) Size() int { return len(l.nodes) }

// Node returns node i, from 0 to Size-1, for requests about keys that no lock uses.
func (l *Locker) Node(i int) Node { return l.nodes[i] }

func (l *Locker) keys(lock string) Keys {
	p := l.opt.KeyPrefix + lock
	k := Keys{Lock: p, Fence: p + ":fence", Channel: p + ":released"}
	if l.opt.BareKey {
		k.Lock = lock
	}
	if l.opt.RunID != "" {
		k.Run = p + naming.RunInfix + l.opt.RunID
	}
	return k
}

// SinceQuorum returns how long ago a quorum of eligible nodes had answered, or a negative value if
// none has yet.
func (l *Locker) SinceQuorum() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.servers.sinceQuorum(l.opt.Clock())
}
