package redischeck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/internal/cli/progress"
	"github.com/podlease/podlease/internal/lease/naming"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// Lock is the state of one lock on the nodes.
type Lock struct {
	Lock string `json:"lock"`
	// Holder is the identity of the holder, which has the votes of a quorum, or empty.
	Holder string `json:"holder"`
	// NeverExpires means that a quorum of nodes has a key without expiry. No candidate has written it,
	// and no candidate can acquire the lock while it exists.
	NeverExpires bool `json:"neverExpires"`
	// HolderKnown reports whether the replies prove that Holder holds the lock, or that the lock
	// has no holder.
	HolderKnown bool `json:"holderKnown"`
	// FencingToken is the greatest number that a quorum of the counters has reached, or 0. The
	// tokens of later terms are greater. After a failed attempt, a single counter may also be
	// greater.
	FencingToken uint64 `json:"fencingToken"`
	// TermToken is the current term's token, or 0 if the counters do not show it.
	TermToken uint64       `json:"termToken"`
	Quorum    VoteCount    `json:"quorum"`
	Nodes     []LockOnNode `json:"nodes"`
}

// VoteCount counts nodes and votes.
type VoteCount struct {
	Size     int `json:"size"`
	Needed   int `json:"needed"`
	Answered int `json:"answered"`
	// Held is the largest number of votes that one candidate has.
	Held int `json:"held"`
	// InQuarantine counts the nodes that have answered, but grant no new lease yet.
	InQuarantine int `json:"inQuarantine"`
	// Ineligible counts the nodes that have answered, but may not vote.
	Ineligible int `json:"ineligible"`
	// RefusedCredentials counts the nodes that are up, but have not accepted the user or password.
	RefusedCredentials int `json:"refusedCredentials"`
	// RefusesWrites counts the nodes that have answered, but refuse writes.
	RefusesWrites int `json:"refusesWrites"`
}

// LockOnNode is the state of one lock on one node.
type LockOnNode struct {
	Node string `json:"node"`
	// HeldBy is the identity of the candidate that has this node's vote, or empty.
	HeldBy string `json:"heldBy"`
	// ExpiresInMs is the time until the vote expires; -1 if it never does.
	ExpiresInMs  int64   `json:"expiresInMs"`
	LatencyMs    float64 `json:"latencyMs"`
	FencingToken uint64  `json:"fencingToken"`
	// QuarantineMs is the time until the node grants new leases. It is 0 if the node's quarantine
	// is over, or if its uptime is unknown.
	QuarantineMs int64 `json:"quarantineMs"`
	// Ineligible is the reason why the node may not vote, or empty.
	Ineligible string `json:"ineligible,omitempty"`
	// Error is the reason why the node has not answered.
	Error string `json:"error,omitempty"`
	Writes

	owner string
	kind  redlock.ErrorKind // of Error
}

// locksAtOnce bounds the requests that wait at one node, so that its candidates wait little behind them.
const locksAtOnce = 64

// Read returns the state of each lock on all nodes. It changes nothing. quarantine is that of the
// candidates.
func (n *Nodes) Read(ctx context.Context, names Names, locks []string, quarantine time.Duration) []Lock {
	states := make([]Lock, len(locks))
	for l, lock := range locks {
		states[l] = Lock{Lock: plaintext.Escape(lock), Nodes: make([]LockOnNode, len(n.nodes))}
	}
	n.each(func(i int, node *redisnode.Node) {
		var away atomic.Pointer[LockOnNode] // a node that is away costs one time limit, and not one for each lock
		var asking errgroup.Group
		asking.SetLimit(locksAtOnce)
		for l, lock := range locks {
			asking.Go(func() error {
				v := away.Load()
				if v == nil {
					v = new(vote(ctx, node, names.keys(lock), quarantine))
				}
				if v.kind == redlock.KindTimeout || v.kind == redlock.KindConnection {
					away.Store(v)
				}
				states[l].Nodes[i] = *v
				return nil
			})
		}
		_ = asking.Wait() // each vote has its own error

		// A server refuses writes for all locks alike, so one lock that the user may read is enough.
		if l := slices.IndexFunc(states, func(l Lock) bool { return l.Nodes[i].Error == "" }); l >= 0 {
			found := tryWrite(ctx, n.configs[i], names.keys(locks[l]))
			for _, state := range states {
				state.Nodes[i].Writes = found
			}
		}
	})
	for l := range states {
		states[l].count()
	}
	return states
}

func vote(ctx context.Context, node *redisnode.Node, keys redlock.Keys, quarantine time.Duration) LockOnNode {
	v := LockOnNode{Node: node.Name()}
	r, err := ask(ctx, node, firstProbe(keys, quarantine))
	if err != nil {
		v.Error = err.Error()
		v.kind = redlock.KindTimeout // ask has given up before the node
		if failed, ok := errors.AsType[*redlock.NodeError](err); ok {
			v.kind = failed.Kind
		}
		return v
	}

	reason, _ := node.Fitness()
	v.Ineligible = redact.Reply(reason)
	v.LatencyMs = float64(r.took().Microseconds()) / 1000
	v.FencingToken = r.Fence
	v.QuarantineMs = r.quarantineLeft(quarantine).Milliseconds()

	if r.Outcome == redlock.Held {
		v.owner = r.Owner
		v.HeldBy = ownerName(r.Owner)
		v.ExpiresInMs = max(r.PTTL.Milliseconds(), 0)
		if r.PTTL == redlock.NoExpiry {
			v.ExpiresInMs = -1
		}
	}
	return v
}

func ownerName(owner string) string {
	if info, ok := redlock.ParseToken(owner); ok {
		return plaintext.Escape(cmp.Or(info.Identity, naming.NoIdentity))
	}
	return "another Redlock client"
}

// count works out the holder and the fencing tokens from the votes.
func (l *Lock) count() {
	l.Quorum = countNodes(l.Nodes)
	held := map[string]int{}
	neverExpires := map[string]bool{}
	var counters []uint64
	owner := "" // has the votes of a quorum
	for _, v := range l.Nodes {
		if v.Error != "" {
			continue
		}
		counters = append(counters, v.FencingToken)
		if v.owner == "" {
			continue
		}
		held[v.owner]++
		neverExpires[v.owner] = neverExpires[v.owner] || v.ExpiresInMs < 0
		l.Quorum.Held = max(l.Quorum.Held, held[v.owner])
		if held[v.owner] == l.Quorum.Needed {
			owner = v.owner
			l.Holder = v.HeldBy
			l.TermToken = l.termToken(v.owner)
		}
	}

	silent := l.Quorum.Size - l.Quorum.Answered
	enough := l.Quorum.Answered >= l.Quorum.Needed
	// A silent node may have a vote for any candidate.
	provesNoHolder := enough && l.Quorum.Held+silent < l.Quorum.Needed
	l.HolderKnown = owner != "" || provesNoHolder
	if neverExpires[owner] { // no candidate has written such a key
		l.Holder = ""
		l.TermToken = 0
		l.NeverExpires = true
	}

	if enough {
		slices.Sort(counters)
		l.FencingToken = counters[len(counters)-l.Quorum.Needed]
	}
}

// countNodes counts everything but the votes.
func countNodes(nodes []LockOnNode) VoteCount {
	q := VoteCount{Size: len(nodes), Needed: redlock.Quorum(len(nodes))}
	for _, v := range nodes {
		if v.Error == "" {
			q.Answered++
		}
		if v.QuarantineMs > 0 {
			q.InQuarantine++
		}
		if v.Ineligible != "" {
			q.Ineligible++
		}
		if v.Error == "" && v.WritesRefused != "" {
			q.RefusesWrites++
		}
		if v.kind == redlock.KindAuth {
			q.RefusedCredentials++
		}
	}
	return q
}

// termToken returns the number that the counters of a quorum of the owner's nodes have, or 0. A
// term's token is final when a quorum of counters has reached exactly that number.
func (l *Lock) termToken(owner string) uint64 {
	nodes := map[uint64]int{}
	for _, v := range l.Nodes {
		if v.owner != owner {
			continue
		}
		nodes[v.FencingToken]++
		if nodes[v.FencingToken] == l.Quorum.Needed {
			return v.FencingToken
		}
	}
	return 0
}

// scanBatch is how many keys a node scans at once, so that other requests do not wait long.
const scanBatch = 1000

// Locks returns the names of all locks that have a key on a node. The user needs the permission
// +scan, which candidates do not need.
func (n *Nodes) Locks(ctx context.Context, names Names) ([]string, error) {
	progress.Step(ctx, "listing the locks on the Redis nodes")
	keys, errs := make([][]string, len(n.nodes)), make([]error, len(n.nodes))
	n.each(func(i int, _ *redisnode.Node) { keys[i], errs[i] = scan(ctx, n.configs[i], names.KeyPrefix) })

	found := map[string]bool{}
	for _, key := range slices.Concat(keys...) {
		lock := strings.TrimPrefix(key, names.KeyPrefix)
		if !strings.Contains(lock, naming.RunInfix) && !strings.Contains(lock, ":offer:") { // a record, or an offer
			found[strings.TrimSuffix(lock, ":fence")] = true
		}
	}

	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 && len(found) == 0 {
		return nil, scanError(ctx, n.nodes[i], names, errs[i])
	}

	return slices.Sorted(maps.Keys(found)), nil
}

// scanError explains why a node has not listed its keys. If the node refuses candidates too, the
// error of a probe names the cause.
func scanError(ctx context.Context, node *redisnode.Node, names Names, err error) error {
	if _, err := ask(ctx, node, redlock.Request{Op: redlock.OpProbe, Keys: names.keys("podlease-status")}); err != nil {
		if failed, ok := errors.AsType[*redlock.NodeError](err); !ok || failed.Kind != redlock.KindPermission {
			return fmt.Errorf("list the locks: %w", err)
		}
	}
	return fmt.Errorf("list the locks at Redis node %s: %s: name the locks, or give the user the permission +scan",
		node.Name(), redact.Reply(err.Error()))
}

func scan(ctx context.Context, cfg redisnode.Config, prefix string) ([]string, error) {
	client, err := connect(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	each := client.Scan(ctx, 0, literal(prefix)+"*", scanBatch).Iterator()
	keys := slices.Collect(each.Vals(ctx))
	return keys, each.Err()
}

// literal returns a pattern that matches only the text.
func literal(text string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`, `]`, `\]`).Replace(text)
}
