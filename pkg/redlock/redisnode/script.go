package redisnode

import (
	"cmp"
	"crypto/fips140"
	"crypto/sha1" //nolint:gosec // see scriptName
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/podlease/podlease/pkg/redlock"

	_ "embed" // for the script
)

var (
	//go:embed lock.lua
	lockTemplate string
	//go:embed claim.lua
	claimTemplate string
	//go:embed identity.lua
	identityPart string
	//go:embed run.lua
	runTemplate string
)

// identityMark marks the place in lock.lua where identity.lua goes.
const identityMark = "-- IDENTITY\n"

// lockSource is the script for any server. It reads the run_id with INFO.
var lockSource = strings.Replace(lockTemplate, identityMark, identityPart, 1)

// lockHash is the name of lockSource on the servers.
var lockHash = scriptName(lockSource)

// scriptName returns the SHA-1 of a script, which protects nothing. GODEBUG=fips140=only would still
// make it panic.
func scriptName(source string) string {
	var sum [sha1.Size]byte
	fips140.WithoutEnforcement(func() { sum = sha1.Sum([]byte(source)) }) //nolint:gosec // Redis names scripts so
	return hex.EncodeToString(sum[:])
}

// runSource is lockSource for a lock that is for one run. Such locks are rare, so each request
// carries the source, and no connection has to load the script.
var runSource = strings.Replace(runTemplate, "-- LOCK\n", lockSource, 1)

// forServer returns the script for the one server process that has this run_id.
func forServer(template, serverID string) string {
	return strings.Replace(template, identityMark, "-- for "+serverID+"\n", 1)
}

// MaxFence is the largest fencing token that a caller may propose. Numbers in Lua and JSON are
// exact up to 2^53. The rest leaves room for the counters to grow.
const MaxFence = 1<<53 - 1<<40

// maxRequestSize bounds a request, in bytes. Beside the longest names, it has room for the notice
// of a release and the record of a run.
const maxRequestSize = redlock.MaxNamesSize + 2<<10

func checkRequest(req redlock.Request) error {
	size := req.Keys.Size() + len(req.Token) + len(req.Notice) + len(req.Record)
	switch {
	case req.Keys.Lock == "":
		return errors.New("the request has no lock key")
	case size > maxRequestSize:
		return fmt.Errorf("the request has %d bytes: use at most %d for keys, token, notice and record", size, maxRequestSize)
	case req.Fence > MaxFence:
		return fmt.Errorf("the proposed fencing token is %d: use at most %d (2^53-2^40)", req.Fence, int64(MaxFence))
	case req.Op == redlock.OpProbe:
		return nil
	case req.Token == "":
		return fmt.Errorf("the %s has no token", req.Op)
	case req.Op == redlock.OpTake && req.TTL < time.Millisecond:
		return fmt.Errorf("the take has a TTL of %v: use at least 1ms", req.TTL)
	case req.Op != redlock.OpTake && req.Op != redlock.OpRelease:
		return fmt.Errorf("unknown operation %s", req.Op)
	}
	return nil
}

// encode appends the request as EVALSHA, or as EVAL with the source of the script.
func (s *session) encode(b []byte, req *redlock.Request, eval bool) []byte {
	run := req.Keys.Run != "" && req.Op != redlock.OpRelease
	eval = eval || run
	withIdentity := s.needsIdentity(req, eval)
	if req.Fresh && !withIdentity && s.canClaim(req) {
		return s.encodeClaim(b, req)
	}

	keys := append(make([]string, 0, 3), req.Keys.Lock)
	if req.Keys.Fence != "" {
		keys = append(keys, req.Keys.Fence)
	}
	size := 3 + 9 // command, script and number of keys; the ARGV of lock.lua
	if withIdentity {
		size += 5 // the ARGV of identity.lua
	}
	if run {
		keys = append(keys, req.Keys.Run)
		size += 2 // the ARGV of run.lua
	}

	command, script := s.script(run, eval, withIdentity)
	b = appendString(appendString(appendArray(b, size+len(keys)), command), script)
	b = appendInt(b, int64(len(keys)))
	for _, key := range keys {
		b = appendString(b, key)
	}

	if req.Op == redlock.OpRelease && req.Announce {
		b = appendString(b, "announce")
	} else {
		b = appendString(b, string(req.Op))
	}
	b = appendString(b, req.Token)
	b = appendInt(b, req.TTL.Milliseconds())
	knownMature := !withIdentity && s.mayGrant(req) // with the identity, the script decides that itself
	b = appendFlag(b, req.HaveVote || knownMature)
	b = appendInt(b, req.NotAfter)
	b = appendInt(b, int64(req.Fence)) //nolint:gosec // at most MaxFence
	b = appendString(b, req.Keys.Channel)
	b = appendString(b, req.Notice)
	b = appendInt(b, milliseconds(req.FenceLife))

	if withIdentity {
		b = appendString(b, req.MatureServerID)
		b = appendFlag(b, req.Unseen)
		b = appendInt(b, milliseconds(req.Quarantine))
		b = appendString(b, s.connectionID)
		b = appendFlag(b, s.runID != "")
	}
	if run {
		b = appendString(appendInt(b, milliseconds(req.KeepFor)), req.Record)
	}
	return b
}

// script returns the command that runs the script, and its source or hash.
func (s *session) script(run, eval, withIdentity bool) (command, script string) {
	switch {
	case run:
		return "eval", runSource
	case eval:
		return "eval", lockSource
	case withIdentity:
		return "evalsha", lockHash
	}
	return "evalsha", s.scriptHash
}

// canClaim reports whether the server has claim.lua and may set an absent key.
func (s *session) canClaim(req *redlock.Request) bool {
	return req.Op == redlock.OpTake && s.claimHash != "" && s.mayGrant(req)
}

// endOfTime is later than every clock, and the largest number that is exact in Lua.
const endOfTime = 1 << 53

func (s *session) encodeClaim(b []byte, req *redlock.Request) []byte {
	keys := 1
	if req.Keys.Fence != "" && req.Fence > 0 {
		keys = 2
	}
	b = appendArray(b, 3+keys+5)
	b = appendString(appendString(b, "evalsha"), s.claimHash)
	b = appendString(appendInt(b, int64(keys)), req.Keys.Lock)
	if keys == 2 {
		b = appendString(b, req.Keys.Fence)
	}
	b = appendString(b, req.Token)
	b = appendInt(b, req.TTL.Milliseconds())
	b = appendInt(b, cmp.Or(req.NotAfter, endOfTime))
	b = appendInt(b, int64(req.Fence)) //nolint:gosec // at most MaxFence
	return appendInt(b, milliseconds(req.FenceLife))
}

// needsIdentity reports whether the script has to read the server's run_id and uptime.
func (s *session) needsIdentity(req *redlock.Request, eval bool) bool {
	return s.serverID == "" || req.Unseen || eval
}

// mayGrant reports whether the server may set an absent key. With a quarantine, the result is false
// unless the session knows the server's run_id.
func (s *session) mayGrant(req *redlock.Request) bool {
	mature := s.serverID != "" && req.MatureServerID == s.serverID
	return req.Quarantine == 0 || mature
}

// milliseconds rounds up, so that a quarantine is never shortened.
func milliseconds(d time.Duration) int64 {
	return int64((d + time.Millisecond - 1) / time.Millisecond)
}

// scriptError means that the script changed nothing, because of an error at a key.
type scriptError struct {
	key string
	msg string
}

func (r *scriptError) Error() string { return fmt.Sprintf("key %q: %s", r.key, r.msg) }

var errUnexpectedReply = errors.New("the reply does not come from the lock script")

// decode reads a script's reply: {outcome, time, counter, owner, PTTL, identity}. The identity
// is optional. The owner and the PTTL are optional too, unless another token holds the key. run.lua
// puts the record of the run before the outcome.
func decode(v any) (redlock.Reply, error) {
	list, ok := v.([]any)
	record := ""
	if len(list) > 0 {
		if text, first := list[0].(string); first {
			record = text
			list = list[1:]
		}
	}

	if !ok || len(list) < 3 {
		return redlock.Reply{}, fmt.Errorf("%w: %v", errUnexpectedReply, v)
	}
	if list[0] == int64(0) { // {0, key, error}
		key, _ := list[1].(string)
		msg, _ := list[2].(string)
		return redlock.Reply{}, &scriptError{key: key, msg: msg}
	}

	d := decoder{list: list}
	reply := redlock.Reply{
		Outcome: redlock.Outcome(d.number(0)), //nolint:gosec // 1 to 7
		Time:    d.number(1),
		Fence:   uint64(d.number(2)), //nolint:gosec // never negative
		Uptime:  -1,
		Record:  record,
	}
	if len(list) > 3 || reply.Outcome == redlock.Held {
		d.owner(&reply)
	}
	if len(list) > 5 {
		d.identity(&reply, list[5])
	}

	if d.bad {
		return redlock.Reply{}, fmt.Errorf("%w: %v", errUnexpectedReply, v)
	}
	return reply, nil
}

type decoder struct {
	list []any
	bad  bool
}

func (d *decoder) number(i int) int64 {
	if i < len(d.list) {
		if n, ok := d.list[i].(int64); ok {
			return n
		}
	}
	d.bad = true
	return 0
}

func (d *decoder) text(i int) string {
	if i < len(d.list) {
		if s, ok := d.list[i].(string); ok {
			return s
		}
	}
	d.bad = true
	return ""
}

// owner reads which token holds the key, and for how long.
func (d *decoder) owner(reply *redlock.Reply) {
	pttl := d.number(4)
	reply.Owner = d.text(3)
	reply.PTTL = time.Duration(pttl) * time.Millisecond
	switch {
	case reply.Outcome == redlock.Released: // this field then counts the receivers of the notice
		reply.PTTL = 0
		reply.Standbys = int(pttl)
	case pttl == -1:
		reply.PTTL = redlock.NoExpiry
	}
}

// identity reads which server process answered.
func (d *decoder) identity(reply *redlock.Reply, v any) {
	list, _ := v.([]any)
	w := decoder{list: list}
	reply.ServerID = w.text(0)
	reply.InQuarantine = w.number(1) == 0
	reply.Uptime = time.Duration(w.number(2)) * time.Second
	d.bad = d.bad || w.bad
}
