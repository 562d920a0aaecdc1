package redlock

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// servers has what a Locker knows about its nodes from the replies for all locks. It does no I/O
// and reads no clock. The mutex of the Locker protects it.
type servers struct {
	names     []string
	opt       Options
	info      TokenInfo // the public part of this candidate's tokens
	suffix    string    // the same part as text
	histories []serverHistory
	fences    map[string]uint64 // the highest fencing token in any reply, by the key of the counter

	secondHolders map[string]*secondHolder // by the key of the lock
}

// maxRememberedLocks bounds the maps of servers.
const maxRememberedLocks = 1000

func newServers(names []string, opt Options) servers {
	info := TokenInfo{Identity: opt.Identity, TTL: opt.TTL, Nodes: len(names)}
	return servers{
		names: names, opt: opt, info: info, suffix: info.suffix(),
		histories: make([]serverHistory, len(names)), fences: map[string]uint64{},
	}
}

// order returns the nodes in an order that depends only on their names and on the lock's key.
func (s *servers) order(key string) []int {
	rank := make([][sha256.Size]byte, len(s.names))
	order := make([]int, len(s.names))
	for i, name := range s.names {
		rank[i] = sha256.Sum256([]byte(key + "\n" + name))
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return bytes.Compare(rank[a][:], rank[b][:]) })
	return order
}

// noticeChannel returns on which channel this candidate listens for the release notices of a lock:
// on the first with a probability of 1/2, on the second of 1/4, and so on. It is always the same
// for an identity.
func (s *servers) noticeChannel(key string) int {
	hash := sha256.Sum256([]byte(key + "\n" + s.opt.Identity))
	return min(bits.LeadingZeros64(binary.BigEndian.Uint64(hash[:])), NoticeChannels-1)
}

// answered records node i's reply to a request, which was sent at the time sent.
func (s *servers) answered(i int, fenceKey string, sent, now time.Duration, r Reply) {
	s.histories[i].answer(sent, now, timing.Drift(s.opt.TTL), r)
	if r.Fence > s.fences[fenceKey] {
		if len(s.fences) > maxRememberedLocks { // an attempt for a forgotten lock may need one more round
			clear(s.fences)
		}
		s.fences[fenceKey] = r.Fence
	}
}

// completeRequest fills in the fields from which node i decides whether it may set an absent key:
// those about its quarantine (rules 2 to 5), and the time after which the request is too late (rule
// 12). The candidate sends the request now, and stops waiting for the reply at until.
func (s *servers) completeRequest(i int, now, until time.Duration, req *Request) {
	h := &s.histories[i]
	req.Quarantine = s.opt.Quarantine
	if s.opt.ExpireCounters {
		req.FenceLife = cmp.Or(s.opt.Quarantine, max(s.opt.TTL, timing.DefaultQuarantine))
	}
	req.Unseen = !h.clock.known
	if h.mature(now, s.opt.Quarantine) {
		req.MatureServerID = h.serverID
	}
	if h.clock.known {
		req.NotAfter = h.clock.latest(until).Microseconds()
	}
}

// clocksKnown reports whether the clocks of a quorum are known. A proposal for a fencing token
// needs them.
func (s *servers) clocksKnown() bool {
	n := 0
	for i := range s.histories {
		if s.histories[i].clock.known {
			n++
		}
	}
	return n >= Quorum(len(s.names))
}

// proposeFence proposes a fencing token. It is higher than all known tokens of the lock, and at
// least the median of the nodes' clocks in µs. So one wrong clock has no effect (rule 16).
func (s *servers) proposeFence(fenceKey string, now time.Duration) (uint64, error) {
	times := make([]time.Duration, 0, 8)
	for i := range s.histories {
		if c := &s.histories[i].clock; c.known {
			times = append(times, c.middle(now))
		}
	}
	median := nth((len(times)+1)/2, times, 0)
	p := max(s.fences[fenceKey]+1, uint64(max(median.Microseconds(), 0)))
	if p > maxFence {
		return 0, fmt.Errorf("no fencing token is left: %d, the next one of key %q, is above the limit of %d: "+
			"delete the key on every node, and reset the tokens in your storage", p, fenceKey, uint64(maxFence))
	}
	return p, nil
}

// roundTrip returns how long the last round trips to a quorum took: the q-th smallest time.
func (s *servers) roundTrip() time.Duration {
	trips := make([]time.Duration, 0, 8)
	for i := range s.histories {
		if s.histories[i].clock.known {
			trips = append(trips, s.histories[i].latency)
		}
	}
	return nth(min(Quorum(len(s.names)), len(trips)), trips, 0)
}

// slow reports whether node i's last reply took much longer than those of a quorum.
func (s *servers) slow(i int) bool {
	return s.histories[i].latency > 4*s.roundTrip()+time.Millisecond
}

// nth returns the n-th smallest time, counted from 1, or none if there is no such time.
func nth(n int, times []time.Duration, none time.Duration) time.Duration {
	if n == 0 || len(times) < n {
		return none
	}
	slices.Sort(times)
	return times[n-1]
}

// settingsConflict returns why this candidate must not contend with a token's owner. The owner may
// have a TTL that is longer than this candidate's quarantine (rule 3), or another number of nodes
// (rule 20). It returns an empty string if the settings are safe together.
func (s *servers) settingsConflict(token string) string {
	info, ok := ParseToken(token)
	switch {
	case !ok:
		return ""
	case info.Nodes != s.info.Nodes:
		return fmt.Sprintf("%s counts %d nodes and this candidate %d: give all candidates the same list",
			ownerName(token), info.Nodes, s.info.Nodes)
	case s.opt.Quarantine > 0 && info.TTL > s.opt.Quarantine:
		return fmt.Sprintf("%s uses a TTL of %v, longer than this candidate's quarantine of %v: "+
			"raise the quarantine of all candidates first", ownerName(token), info.TTL, s.opt.Quarantine)
	}
	return ""
}

// status describes each node, in the configured order.
func (s *servers) status(now time.Duration) []NodeStatus {
	out := make([]NodeStatus, len(s.names))
	for i, name := range s.names {
		out[i] = s.histories[i].status(name, now, s.opt.Quarantine)
		if twin := s.twin(i); twin >= 0 && out[i].Unfit == "" {
			out[i].Unfit = fmt.Sprintf("the same server as %s: one server has one vote", s.names[twin])
		}
	}
	return out
}

// twin returns an earlier node of the list that is the same server as node i, or -1 (rule 1).
func (s *servers) twin(i int) int {
	for j := range i {
		if s.histories[i].serverID != "" && s.histories[j].serverID == s.histories[i].serverID {
			return j
		}
	}
	return -1
}

// sinceQuorum returns how long ago a quorum of eligible nodes answered, or -1 if none has yet.
func (s *servers) sinceQuorum(now time.Duration) time.Duration {
	ages := make([]time.Duration, 0, len(s.names))
	for i := range s.histories {
		h := &s.histories[i]
		eligible := h.ineligible == "" && s.twin(i) < 0
		if h.clock.known && eligible {
			ages = append(ages, now-h.clock.at)
		}
	}
	return nth(Quorum(len(s.names)), ages, -1)
}
