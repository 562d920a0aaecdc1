package redlock

import "time"

// loopGap is how soon after its release a caller in a loop asks for the lock again.
const loopGap = time.Millisecond

// A caller that acquires and releases a lock in a loop is not in the queue yet when it releases the
// lease. If its last call came right after a release, the queue expects another such call. So the
// release publishes no notice, as in any streak (see queue).
// If no call comes within loopGap, the queue publishes the notice. If the process ends before,
// standbys find the lock with their probes of a new token (rule 15).

// lastRelease is the latest release by a caller of Locker.Acquire.
type lastRelease struct {
	lock string
	at   time.Duration
}

// precedes reports whether a call for a lock looks like the next one of a loop.
func (r lastRelease) precedes(lock string, now time.Duration) bool {
	return r.lock == lock && now-r.at <= loopGap
}

// withheld is a notice that a release has not published.
type withheld struct {
	from  *Contender // nil if there is no such notice
	token string
}

// announce publishes the withheld notice, if there is one.
func (q *queue) announce() {
	w := q.withheld
	now := q.locker.opt.Clock()
	if w.from == nil {
		return
	}
	q.withheld = withheld{}
	sends := make([]send, len(q.locker.nodes))
	for i := range sends {
		sends[i] = send{node: i, at: now, until: now + q.locker.opt.NodeTimeout, request: Request{
			Op: OpRelease, Keys: w.from.stateMachine.keys, Token: w.token, Notice: noticeReleased, Announce: true,
		}}
	}
	w.from.post(now, sends)
}
