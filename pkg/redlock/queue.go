package redlock

import (
	"container/list"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// streakLimit is how long the callers of one Locker may pass a lock among themselves before
// standbys in other processes get their chance.
const streakLimit = 25 * time.Millisecond

// queue has the callers of Locker.Acquire that want one lock. Only the first one contends: it has
// its turn. Each turn has its own state machine, token and release, so the queue affects speed and
// fairness, but never exclusion. The Locker's mutex guards it.
//
// A streak is a series of leases that the callers of this Locker pass among themselves. During a
// streak, the next caller's take directly follows a release. No standby could win, so the release
// publishes no notice. The last release of a streak does, and if standbys received it, the queue
// pauses.
type queue struct {
	locker  *Locker
	lock    string
	waiting list.List  // of *Contender
	current *Contender // nil between turns
	paused  bool
	backlog *list.Element // its place while it waits for admission

	streakBegan time.Duration // when the first lease of the streak began, or never
	standbys    bool          // standbys received the last notice
	withheld    withheld      // the notice that the last release has left out
	timer       *time.Timer   // calls resume
	pauses      int64         // counts the pauses, to choose the length of the next one
	resumes     uint64        // counts the calls of resume, so that an outdated timer does nothing
	obstacle    View          // the last known reason why the callers wait
}

// turn is one caller's place in a queue.
type turn struct {
	queue *queue
	left  <-chan struct{} // closed when the caller no longer waits
	place *list.Element   // nil once the turn has begun
	loops bool            // the call came right after a release of the lock

	// owesNotice is the token of an attempt that follows a release without a notice. If the attempt
	// withdraws, it publishes the notice. Otherwise standbys would wait for a lock that is available.
	owesNotice    string
	releasedToken string // the token of the lease, once the caller has released it
}

// enqueue adds a caller to the queue of its lock.
func (l *Locker) enqueue(c *Contender, left <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[c.stateMachine.lock]
	if q == nil {
		q = &queue{locker: l, lock: c.stateMachine.lock, streakBegan: timing.Never}
		l.queues[q.lock] = q
	}
	c.turn = turn{queue: q, left: left, place: q.waiting.PushBack(c), loops: l.released.precedes(q.lock, l.opt.Clock())}
	idle := q.current == nil && !q.paused && q.backlog == nil
	if idle {
		q.resume()
	}
}

// begin starts a caller's turn. Its requests wait in the outboxes.
func (q *queue) begin(c *Contender) {
	q.current = c
	c.turn.place = nil
	q.locker.admission.admitted[q] = struct{}{}
	owed := q.withheld.from != nil
	q.withheld = withheld{}
	c.advance(q.locker.opt.Clock(), event{kind: eventContend})
	if owed {
		c.turn.owesNotice = c.stateMachine.token
	}
	c.setTimer()
}

// popNext removes and returns the first caller that still waits, or nil.
func (q *queue) popNext() *Contender {
	for q.waiting.Len() > 0 && q.locker.ctx.Err() == nil {
		c, _ := q.waiting.Remove(q.waiting.Front()).(*Contender)
		select {
		case <-c.turn.left:
		default:
			return c
		}
	}
	return nil
}

// onRelease decides whether the streak goes on after the current caller's release, which then has no
// notice. It returns the caller that continues the streak, or nil.
func (q *queue) onRelease(now time.Duration, token string) (successor *Contender) {
	c := q.current
	c.turn.releasedToken = token
	q.standbys = false // the replies to this release say it anew
	if !q.inStreak(now) || q.locker.admission.full() {
		return nil
	}
	successor = q.popNext()
	if successor != nil || c.turn.loops {
		q.withheld = withheld{c, token}
	}
	return successor
}

// post puts the requests of a caller's step into the outboxes, and ends its turn if that is due.
func (q *queue) post(c *Contender, now time.Duration, e *event, sends []send) {
	var successor *Contender // the caller that continues the streak
	if c == q.current && e.kind == eventRelease {
		successor = q.onRelease(now, e.lease)
	}

	for i := range sends {
		switch r := &sends[i].request; {
		case q.withheld.from == c && e.kind == eventRelease:
			r.Notice = ""
		case r.Op == OpRelease && r.Token == c.turn.owesNotice:
			r.Notice = noticeReleased
		}
	}
	c.post(now, sends)

	switch {
	case successor != nil:
		q.begin(successor)
	case c == q.current:
		q.standbys = q.standbys || e.reply.Standbys > 0
		if !c.stateMachine.needsAdmission(now) {
			q.locker.admission.leave(q)
		}
		q.afterStep(now)
	case c.turn.place != nil && e.kind == eventLeave: // the caller has left before its turn
		q.waiting.Remove(c.turn.place)
		if q.waiting.Len() == 0 && q.backlog != nil {
			q.resume() // takes the empty queue out of the backlog
		}
	}
}

// inStreak reports whether the streak may go on. A change of process costs several round trips, so
// a streak lasts longer on a slow network.
func (q *queue) inStreak(now time.Duration) bool {
	return now-q.streakBegan < max(streakLimit, 16*q.locker.servers.roundTrip())
}

// afterStep updates the streak from the state of the current caller. When that caller is done, it
// lets the queue move on.
func (q *queue) afterStep(now time.Duration) {
	m := q.current.stateMachine
	released := q.current.turn.releasedToken
	switch {
	case m.state == stateWatching: // the caller has to wait, which ends the streak
		q.streakBegan = timing.Never
	case m.state == stateHolding:
		q.streakBegan = min(q.streakBegan, now)
		q.obstacle = View{Obstacle: HeldByOther, Reason: "held by another caller of this Locker"}
	case m.state != stateIdle: // an attempt is under way
	case released == "": // the caller has left, or lost its lease
		q.resume()
	case m.releasedAtQuorum(released): // the replies say whether there are standbys
		q.afterRelease(now)
	}
}

// afterRelease continues the streak, or ends it.
func (q *queue) afterRelease(now time.Duration) {
	q.locker.released = lastRelease{q.lock, now}
	noticeWithheld := q.withheld.from != nil
	switch {
	case noticeWithheld && q.waiting.Len() == 0: // a caller in a loop is expected back
		q.current = nil
		q.resumeAfter(loopGap)
	case noticeWithheld, q.standbys && q.inStreak(now):
		q.resume()
	case q.standbys:
		q.pause()
	default:
		q.streakBegan = timing.Never
		q.resume()
	}
}

// pause leaves the lock to the standbys. A distant standby needs more time than a near one, and a
// frozen one never contends. So every second pause is twice as long, every fourth one four times,
// and so on up to the node timeout.
func (q *queue) pause() {
	l := q.locker
	q.current = nil
	q.paused = true
	q.streakBegan = timing.Never
	q.pauses++
	factor := q.pauses & -q.pauses // the lowest bit that is set: 1, 2, 1, 4, 1, 2, 1, 8, …
	wait := (2*l.servers.roundTrip() + time.Millisecond) * time.Duration(factor)
	if wait >= l.opt.NodeTimeout {
		wait = l.opt.NodeTimeout
		q.pauses = 0
	}
	q.resumeAfter(wait)
}

// resume begins the next turn, or drops the empty queue. While there are standbys, the queue stays
// for a moment, so that a caller in a loop continues its streak.
func (q *queue) resume() {
	turnOrPauseEnds := q.current != nil || q.paused
	keep := q.standbys && turnOrPauseEnds
	q.current = nil
	q.paused = false
	q.resumes++

	a := &q.locker.admission
	if q.backlog != nil {
		a.backlog.Remove(q.backlog)
		q.backlog = nil
	}

	if a.full() && q.waiting.Len() > 0 {
		q.backlog = a.backlog.PushBack(q)
		q.announce()
		return
	}

	if c := q.popNext(); c != nil {
		q.begin(c)
		return
	}

	q.announce()
	if keep {
		q.resumeAfter(streakLimit)
		return
	}
	delete(q.locker.queues, q.lock)
}

// resumeAfter calls resume after a time, unless the queue resumes before.
func (q *queue) resumeAfter(wait time.Duration) {
	l := q.locker
	resumes := q.resumes
	if q.timer != nil {
		q.timer.Stop() // it would only wake a thread
	}
	q.timer = time.AfterFunc(wait, func() {
		l.mu.Lock()
		if q.resumes == resumes {
			q.resume()
		}
		l.mu.Unlock()
		l.writeAll()
	})
}

// view says why the callers wait. A turn knows that only after its first attempt has failed.
func (q *queue) view(now time.Duration) View {
	if q.backlog != nil {
		return q.locker.admission.view(now)
	}
	c := q.current
	if c == nil {
		return q.obstacle
	}
	attemptFailed := c.stateMachine.listening
	if attemptFailed || q.obstacle == (View{}) {
		q.obstacle = c.stateMachine.whyWaiting(now)
	}
	return q.obstacle
}
