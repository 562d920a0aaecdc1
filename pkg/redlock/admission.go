package redlock

import (
	"container/list"
	"errors"
	"time"
)

// maxAdmitted is how many queues of one Locker may begin a turn at once. It fills the connection to
// a node. With thousands, all requests would time out, and their repetitions would add to the load.
const maxAdmitted = 128

// admission bounds the load of callers that want many different locks. An admitted queue may send
// requests, and the others wait in the backlog. The Locker's mutex guards it.
type admission struct {
	admitted map[*queue]struct{}
	backlog  list.List // of *queue
}

func (a *admission) full() bool { return len(a.admitted) >= maxAdmitted }

// leave ends the admission of a queue, and admits queues from the backlog while there is room.
func (a *admission) leave(q *queue) {
	delete(a.admitted, q)
	for !a.full() && a.backlog.Len() > 0 {
		next, _ := a.backlog.Front().Value.(*queue)
		next.resume()
	}
}

// view says why the backlog waits.
func (a *admission) view(now time.Duration) View {
	for q := range a.admitted {
		if m := q.current.stateMachine; m.listening { // its first attempt has failed, so it knows why
			return m.whyWaiting(now)
		}
	}
	return View{Reason: "the nodes have not answered earlier callers of this Locker yet"}
}

// needsAdmission reports whether the caller's queue still counts as admitted. It does during the
// first attempt, and while the nodes can grant no lock at all. Otherwise it makes room, because a
// wait for one lock must not delay the callers of other locks.
func (m *lockStateMachine) needsAdmission(now time.Duration) bool {
	if m.state != stateWatching {
		return m.state == stateProbing || m.state == stateContending
	}
	usable := m.count(func(node *nodeView) bool {
		e, failed := errors.AsType[*NodeError](node.err)
		down := failed && (e.Kind == KindTimeout || e.Kind == KindConnection)
		hasResult := node.seen || node.err != nil
		return hasResult && !down && !node.quarantined(now)
	})
	owner, _ := m.topOwner()
	return usable < Quorum(len(m.nodes)) && owner == ""
}
