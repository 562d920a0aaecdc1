package redlock

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// memoryNode simulates a Redis node as package redisnode uses it.
type memoryNode struct {
	name     string
	clock    clock
	serverID string
	runs     int
	started  time.Duration // by its clock
	owner    string
	expires  time.Duration // by its clock
	fence    uint64
	records  map[string]string // by key, for the rest of the test

	fenceExpires  time.Duration // by its clock; 0 for never
	expiredFences int

	full     bool // out of memory: no new key
	readOnly bool // its disk fails: no write at all
	unfit    bool // a replica
	frozen   bool
	waiting  []func() // requests to a frozen node

	syncTakes time.Duration // how long its disk delays the reply to a write, and all requests behind it
	syncedAt  time.Duration

	work      time.Duration // how long it works on a request; it handles one after the other
	busyUntil time.Duration
}

// newMemoryNode returns a node that has been up for a day.
func newMemoryNode(i int, now time.Duration) *memoryNode {
	n := &memoryNode{name: fmt.Sprintf("node %d", i+1), clock: clock{offset: time.Second}}
	n.serverID, n.started = n.name, n.clock.read(now)-24*time.Hour
	return n
}

// restart replaces the process of the node, and keeps its data or not.
func (n *memoryNode) restart(now time.Duration, keepData bool) {
	n.runs++
	n.serverID, n.started = fmt.Sprintf("run %d of %s", n.runs+1, n.name), n.clock.read(now)
	if !keepData {
		n.owner, n.fence, n.records = "", 0, nil
	}
}

// whenAwake calls do now, or after a frozen node thaws.
func (n *memoryNode) whenAwake(do func()) {
	if n.frozen {
		n.waiting = append(n.waiting, do)
		return
	}
	do()
}

func (n *memoryNode) thaw() {
	waiting := n.waiting
	n.frozen, n.waiting = false, nil
	for _, do := range waiting {
		do()
	}
}

// shown returns the value of the key, or an empty string after it has expired.
func (n *memoryNode) shown(now time.Duration) string {
	if n.clock.read(now) >= n.expires {
		n.owner = ""
	}
	return n.owner
}

var (
	errReplica = &NodeError{Node: "it", Kind: KindUnfit, Err: errors.New("is a replica")}
	errMemory  = &NodeError{Node: "it", Kind: KindMemory, Err: errors.New("is out of memory")}
	errDisk    = &NodeError{Node: "it", Kind: KindMemory, Err: errors.New("cannot save its data")}
)

func (n *memoryNode) execute(trueTime time.Duration, req Request, publish func(Notice)) (Reply, error) {
	now := n.clock.read(trueTime)
	uptime := (now - n.started).Truncate(time.Second)
	mature := req.Quarantine == 0 || req.MatureServerID == n.serverID || req.Unseen && uptime-time.Second >= req.Quarantine
	r := Reply{ServerID: n.serverID, InQuarantine: !mature, Uptime: uptime, Time: now.Microseconds()}
	n.shown(trueTime)
	if n.fence > 0 && n.fenceExpires > 0 && now >= n.fenceExpires {
		n.fence = 0
		n.expiredFences++
	}
	switch {
	case n.unfit:
		return Reply{}, errReplica
	case n.readOnly && req.Op != OpProbe && n.owner == req.Token:
		return Reply{}, errDisk
	case req.Op == OpRelease:
		r.Outcome = n.release(req, publish)
	case n.owner != "" && (n.owner != req.Token || req.Op == OpProbe):
		r.Outcome, r.Owner, r.PTTL = Held, n.owner, (n.expires - now).Truncate(time.Millisecond)
		if n.expires == timing.Never {
			r.PTTL = NoExpiry
		}
	case req.Op == OpProbe, n.owner == "" && !mature && !req.HaveVote:
		r.Outcome = Absent
	case n.owner == "" && req.NotAfter != 0 && r.Time > req.NotAfter:
		r.Outcome = Late
	case n.owner == "" && n.full:
		return Reply{}, errMemory
	case n.owner == "" && n.readOnly:
		return Reply{}, errDisk
	case n.owner == "":
		r.Outcome, n.owner, n.expires = Taken, req.Token, now+req.TTL
		n.count(now, req, 1)
	default:
		r.Outcome, n.expires = Extended, now+req.TTL
		n.count(now, req, 0)
	}
	r.Fence = n.fence
	if req.Record != "" && r.Outcome.grants() {
		n.record(req.Keys.Run, req.Record)
	}
	if req.Op != OpRelease {
		r.Record = n.records[req.Keys.Run]
	}
	return r, nil
}

// count raises the fencing counter by step, and at least to the proposal.
func (n *memoryNode) count(now time.Duration, req Request, step uint64) {
	if n.fence == 0 && req.FenceLife > 0 && step > 0 {
		n.fence = uint64(max(now-req.FenceLife, 0).Microseconds())
	}
	n.fence, n.fenceExpires = max(n.fence+step, req.Fence), 0
	if req.FenceLife > 0 {
		n.fenceExpires = max(now, time.Duration(n.fence)*time.Microsecond) + req.FenceLife
	}
}

// record remembers a run that has succeeded.
func (n *memoryNode) record(key, record string) {
	n.records = maps.Clone(n.records) // the exploration copies nodes
	if n.records == nil {
		n.records = map[string]string{}
	}
	n.records[key] = record
}

func (n *memoryNode) release(req Request, publish func(Notice)) Outcome {
	if n.owner != req.Token {
		return Gone
	}
	n.owner = ""
	if req.Notice != "" {
		publish(Notice{Message: req.Notice})
	}
	return Released
}
