// Package redlocktest provides lock servers in memory, for tests of code that uses redlock. A
// test controls their clocks, links, restarts and losses. Inside a testing/synctest bubble,
// everything happens in virtual time.
package redlocktest

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
)

// Server is one lock server. It behaves like a Redis server with a redisnode.Node. It is safe for
// concurrent use.
type Server struct {
	name string

	mu        sync.Mutex
	startedAt time.Time // when the process started, by the server's clock
	restarted time.Time // when the process last restarted, in true time
	runs      int
	origin    time.Time
	rate      float64       // how much faster than true time the clock runs; 0.01 is 1 %
	skew      time.Duration // added to the server's clock
	full      bool
	keys      map[string]entry
	fences    map[string]uint64
	frozen    bool
	queue     []func()
	subs      map[*subscription]bool
	handled   map[redlock.Op]int
	failWith  func(redlock.Request) error
}

type entry struct {
	value   string
	expires time.Time // in the server's clock
}

// NewServer returns a server with an uptime of age.
func NewServer(name string, age time.Duration) *Server {
	s := &Server{name: name, origin: time.Now(), subs: map[*subscription]bool{}, handled: map[redlock.Op]int{}}
	s.start(s.now().Add(-age))
	return s
}

func (s *Server) start(startedAt time.Time) {
	s.startedAt = startedAt
	s.runs++
	s.keys = map[string]entry{}
	s.fences = map[string]uint64{}
}

// Restart starts the server process again, without data.
func (s *Server) Restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.start(s.now())
	s.restarted = time.Now()
	for sub := range s.subs {
		sub.interrupt()
	}
}

// RestartWithData starts the server process again, with all its data.
func (s *Server) RestartWithData() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.startedAt = s.now()
	s.restarted = time.Now()
	s.runs++
	for sub := range s.subs {
		sub.interrupt()
	}
}

// Full makes the server refuse new keys, like a Redis server that is out of memory. Existing keys
// can still be extended.
func (s *Server) Full(full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.full = full
}

// Rate makes the server's clock run fast by this fraction, or slow if it is negative.
func (s *Server) Rate(r float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.skew += time.Duration(float64(time.Since(s.origin)) * (s.rate - r)) // so that the clock does not jump
	s.rate = r
}

// Freeze stops the process. Requests wait until Thaw.
func (s *Server) Freeze() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frozen = true
}

// Thaw lets a frozen process continue with the requests that wait.
func (s *Server) Thaw() {
	s.mu.Lock()
	s.frozen = false
	queue := s.queue
	s.queue = nil
	s.mu.Unlock()
	for _, f := range queue {
		f()
	}
}

// Step makes the server's clock jump.
func (s *Server) Step(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.skew += by
}

// Fail makes the server answer with the error that f returns, if any. f may be nil.
func (s *Server) Fail(f func(redlock.Request) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failWith = f
}

// Handled returns how many requests with this operation the server executed.
func (s *Server) Handled(op redlock.Op) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.handled[op]
}

// Value returns the value of a lock's key, or an empty string.
func (s *Server) Value(key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, _ := s.get(key)
	return v
}

// Set writes a key that expires after ttl. With a ttl of 0 the key never expires.
func (s *Server) Set(key, value string, ttl time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys[key] = entry{value: value}
	if ttl != 0 {
		s.keys[key] = entry{value: value, expires: s.now().Add(ttl)}
	}
}

// Delete removes a key, like an operator or an eviction does.
func (s *Server) Delete(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.keys, key)
}

// SetFence writes the stored fencing token of a lock.
func (s *Server) SetFence(key string, n uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fences[key] = n
}

func (s *Server) now() time.Time {
	now := time.Now()
	return now.Add(s.skew + time.Duration(float64(now.Sub(s.origin))*s.rate))
}

func (s *Server) serverID() string { return s.name + "#" + strconv.Itoa(s.runs) }

func (s *Server) get(key string) (string, time.Duration) {
	e, ok := s.keys[key]
	if ok && e.expires.IsZero() {
		return e.value, redlock.NoExpiry
	}
	left := e.expires.Sub(s.now())
	if !ok || left <= 0 {
		delete(s.keys, key)
		return "", 0
	}
	return e.value, left
}

// run executes f now, or after Thaw if the server is frozen.
func (s *Server) run(f func()) {
	s.mu.Lock()
	if s.frozen {
		s.queue = append(s.queue, f)
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	f()
}

// execute answers a request of a client that has been connected since the given time.
func (s *Server) execute(req redlock.Request, connected time.Time) (redlock.Reply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failWith != nil {
		if err := s.failWith(req); err != nil {
			return redlock.Reply{}, err
		}
	}
	s.handled[req.Op]++

	uptime := s.now().Sub(s.startedAt).Truncate(time.Second) // Redis counts it in wall time too
	matureByUptime := req.Unseen && uptime-time.Second >= req.Quarantine
	mayGrant := req.Quarantine == 0 || req.MatureServerID == s.serverID() || matureByUptime
	r := redlock.Reply{ServerID: s.serverID(), InQuarantine: !mayGrant, Uptime: uptime, Time: s.now().UnixMicro()}
	r.KnownFor = min(time.Since(connected), time.Since(s.restarted))

	value, left := s.get(req.Keys.Lock)
	switch {
	case req.Op == redlock.OpRelease:
		r.Outcome, r.Standbys = s.release(req, value)
	case value == "" && s.full && req.Op == redlock.OpTake:
		err := fmt.Errorf("out of memory: %w", redlock.ErrNotSent)
		return redlock.Reply{}, &redlock.NodeError{Node: s.name, Kind: redlock.KindMemory, Err: err}
	case value == "":
		r.Outcome = s.grant(req, mayGrant, r.Time)
	case value == req.Token && req.Op == redlock.OpTake:
		s.extend(req)
		r.Outcome = redlock.Extended
	default:
		r.Outcome = redlock.Held
		r.Owner = value
		r.PTTL = left
		if left != redlock.NoExpiry {
			r.PTTL = left.Truncate(time.Millisecond)
		}
	}

	r.Fence = s.fences[req.Keys.Fence]
	if req.Keys.Run != "" && req.Op != redlock.OpRelease {
		if req.Record != "" && (r.Outcome == redlock.Taken || r.Outcome == redlock.Extended) {
			s.keys[req.Keys.Run] = entry{value: req.Record, expires: s.now().Add(req.KeepFor)}
		}
		r.Record, _ = s.get(req.Keys.Run)
	}
	return r, nil
}

func (s *Server) grant(req redlock.Request, mayGrant bool, now int64) redlock.Outcome {
	switch {
	case req.Op == redlock.OpProbe, !mayGrant && !req.HaveVote:
		return redlock.Absent
	case req.NotAfter != 0 && now > req.NotAfter:
		return redlock.Late
	}
	s.keys[req.Keys.Lock] = entry{value: req.Token, expires: s.now().Add(req.TTL)}
	if req.Fence > 0 {
		s.fences[req.Keys.Fence] = max(s.fences[req.Keys.Fence]+1, req.Fence)
	}
	return redlock.Taken
}

func (s *Server) extend(req redlock.Request) {
	s.keys[req.Keys.Lock] = entry{value: req.Token, expires: s.now().Add(req.TTL)}
	if req.Fence > 0 {
		s.fences[req.Keys.Fence] = max(s.fences[req.Keys.Fence], req.Fence)
	}
}

func (s *Server) release(req redlock.Request, value string) (outcome redlock.Outcome, standbys int) {
	onlyAnnounces := value == "" && req.Announce
	if value != req.Token && !onlyAnnounces {
		return redlock.Gone, 0
	}
	delete(s.keys, req.Keys.Lock)
	n := redlock.Notice{Message: req.Notice}
	for i := redlock.NoticeChannels; i > 0 && n.Before < redlock.EnoughReceivers && req.Notice != ""; i-- {
		n.Before += s.publish(req.Keys.NoticeChannel(i-1), n)
	}
	return redlock.Released, n.Before
}

// publish returns the number of receivers. It needs s.mu.
func (s *Server) publish(channel string, n redlock.Notice) (receivers int) {
	for sub := range s.subs {
		if sub.channel == channel {
			sub.send(n)
			receivers++
		}
	}
	return receivers
}

// Name returns the server's name.
func (s *Server) Name() string { return s.name }
