package redlock

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// ErrClosed is wrapped by the error of a call that Locker.Close has ended.
var ErrClosed = errors.New("locker is closed")

// outbox holds the requests that still have to be written to one node.
type outbox struct {
	queue []*outgoing
	// busy says that a goroutine writes to the node. It also writes the requests that others add,
	// so all requests leave in the order of the steps (rule 12). A stalled node does not delay the
	// others.
	busy bool
	// reconnect says that the node must replace its connections before the next request.
	reconnect bool
}

type outgoing struct {
	send
	from *Contender
}

// waiter is a call that waits until done returns true.
type waiter struct {
	done func() bool // asked after each step, with the mutex held
	wake chan struct{}
}

// step passes an event to the state machine, and carries out its output.
func (c *Contender) step(e event) {
	if c.apply(e, nil) {
		c.act()
	}
}

// query calls read while the state machine is up to date. It may be the first call to notice
// that the lease has ended. Another goroutine then sends the requests, because the caller may hold
// a mutex.
func (c *Contender) query(read func(now time.Duration)) {
	if c.apply(event{kind: eventTick}, read) {
		go c.act()
	}
}

// apply steps the state machine, and then calls read unless it is nil. It reports whether act has
// something to do.
func (c *Contender) apply(e event, read func(now time.Duration)) bool {
	l := c.locker
	m := c.stateMachine
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.lease != "" && e.lease != m.token {
		e = event{kind: eventTick} // the command is for a lease that has ended
	}
	now := l.opt.Clock()
	if read != nil && now < m.wake { // no step is due, so the query needs no randomness
		read(now)
		return false
	}
	openBefore := l.open
	c.advance(now, e)
	if read != nil {
		read(now)
	}
	mustWrite := l.open > openBefore || m.out.reconnect
	return mustWrite || len(c.rounds) > 0 || c.wantsTimer() || c.wantsNotices()
}

// advance steps the state machine, and stores its output for act. It needs the mutex.
func (c *Contender) advance(now time.Duration, e event) {
	l := c.locker
	m := c.stateMachine
	e.kind = c.countCallers(e.kind)
	_, _ = rand.Read(e.random[:]) // it never fails
	m.closing = l.ctx.Err() != nil
	out := m.step(now, e)
	c.noteLease()
	if out.reconnect {
		for i := range l.outboxes {
			l.outboxes[i].reconnect = true
		}
	}
	if q := c.turn.queue; q != nil {
		q.post(c, now, &e, out.sends)
	} else {
		c.post(now, out.sends)
	}
	if l.opt.OnRound != nil {
		c.rounds = append(c.rounds, out.rounds...)
	}
	c.wakeWaiters()
}

// countCallers returns the event for the state machine: it stops contending only when its last
// caller leaves. It needs the mutex.
func (c *Contender) countCallers(kind eventKind) eventKind {
	if kind == eventContend || kind == eventTry {
		c.callers++
	}
	if kind == eventLeave {
		c.callers--
		if c.callers > 0 {
			return eventTick
		}
	}
	return kind
}

// post puts requests into the outboxes. It needs the mutex.
func (c *Contender) post(now time.Duration, sends []send) {
	for _, s := range sends {
		s.request.Deadline = time.Now().Add(s.until - now) //nolint:forbidigo // nodes use Go's clock
		box := &c.locker.outboxes[s.node]
		box.queue = append(box.queue, &outgoing{s, c})
	}
	c.locker.open += len(sends)
}

// noteLease creates the Lease when the state machine acquires it, and marks it as ended when the
// state machine loses it. It needs the mutex.
func (c *Contender) noteLease() {
	m := c.stateMachine
	switch holding := m.state == stateHolding; {
	case holding && c.lease == nil:
		c.lease = &Lease{contender: c, token: m.token, fence: m.ballot.proposal}
	case !holding && c.lease != nil:
		if c.onLeaseEnd != nil {
			c.onLeaseEnd(m.err)
		}
		c.lease.ended = m.err
		c.lease = nil
	}
}

// wakeWaiters wakes only the calls whose condition has become true, because a wake-up costs as much
// as a round trip on a fast network. It needs the mutex.
func (c *Contender) wakeWaiters() {
	c.waiters = slices.DeleteFunc(c.waiters, func(w *waiter) bool {
		done := w.done()
		if done {
			close(w.wake)
		}
		return done
	})
}

// wait returns once done reports true. It returns an error if ctx or the Locker ends before.
func (c *Contender) wait(ctx context.Context, done func() bool) error {
	l := c.locker
	w := &waiter{done: done, wake: make(chan struct{})}
	l.mu.Lock()
	if done() {
		l.mu.Unlock()
		return nil
	}
	c.waiters = append(c.waiters, w)
	l.mu.Unlock()
	var err error
	select {
	case <-w.wake:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-l.ctx.Done():
		err = ErrClosed
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	c.waiters = slices.DeleteFunc(c.waiters, func(o *waiter) bool { return o == w })
	return err
}

// act carries out the output of the last steps. It sends the requests first, because a hand-over
// waits for them.
func (c *Contender) act() {
	l := c.locker
	l.writeAll()
	l.mu.Lock()
	c.setTimer()
	c.followNotices()
	rounds := c.rounds
	c.rounds = nil
	l.mu.Unlock()
	for _, r := range rounds {
		l.opt.OnRound(r)
	}
}

func (l *Locker) writeAll() {
	for i := range l.outboxes {
		l.write(i)
	}
}

// write sends the queued requests to node i, unless another goroutine already does.
func (l *Locker) write(i int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	box := &l.outboxes[i]
	if box.busy {
		return
	}

	box.busy = true
	for len(box.queue) > 0 || box.reconnect {
		if box.reconnect {
			box.reconnect = false
			l.mu.Unlock()
			reconnect(l.nodes[i])
			l.mu.Lock()
			continue
		}

		next := box.queue[0]
		box.queue = slices.Delete(box.queue, 0, 1)
		l.mu.Unlock() // Send may call back at once, and the step needs the mutex
		l.nodes[i].Send(next.request, func(r Reply, err error) {
			next.from.step(event{kind: eventReply, sent: next.send, reply: r, err: err})
			l.finish()
		})
		l.mu.Lock()
	}
	box.busy = false
}

// reconnect makes a node resolve its name again, if it can: see Node.
func reconnect(node Node) {
	if n, ok := node.(interface{ Reconnect() }); ok {
		n.Reconnect()
	}
}

// finish ends a request or a subscription that Close waits for.
func (l *Locker) finish() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	if l.open == 0 {
		l.idle.Broadcast()
	}
}

// wantsTimer reports whether the timer is missing, too late, or no longer needed.
func (c *Contender) wantsTimer() bool {
	at := c.stateMachine.wake
	needless := at == timing.Never && c.wakesAt != timing.Never
	return at < c.wakesAt || needless
}

// setTimer sets the timer for the state machine's next step. It needs the mutex.
func (c *Contender) setTimer() {
	if !c.wantsTimer() || c.locker.ctx.Err() != nil {
		return
	}
	c.wakesAt = c.stateMachine.wake
	wait := c.wakesAt - c.locker.opt.Clock()
	switch {
	case c.wakesAt == timing.Never:
		c.timer.Stop()
	case c.timer == nil:
		c.timer = time.AfterFunc(wait, c.onTimer)
	default:
		c.timer.Reset(wait)
	}
}

func (c *Contender) onTimer() {
	c.locker.mu.Lock()
	c.wakesAt = timing.Never
	c.locker.mu.Unlock()
	c.step(event{kind: eventTick})
}

// wantsNotices reports whether the subscriptions have to begin, to end, or to change.
func (c *Contender) wantsNotices() bool { return c.stateMachine.channel() != c.channel }

// unsubscribeDelay is how long subscriptions stay open after the state machine no longer needs
// them. Closing them at once would delay a caller that has just acquired the lease.
const unsubscribeDelay = 10 * time.Millisecond

// followNotices subscribes to release notices at every node, on the channel that the state machine
// wants. It needs the mutex.
func (c *Contender) followNotices() {
	if !c.wantsNotices() {
		return
	}

	if c.unsubscribe != nil {
		time.AfterFunc(unsubscribeDelay, c.unsubscribe)
		c.unsubscribe = nil
	}

	c.channel = c.stateMachine.channel()
	if c.channel == "" {
		return
	}

	l := c.locker
	channel := c.channel
	var ctx context.Context
	ctx, c.unsubscribe = context.WithCancel(l.ctx) //nolint:gosec // the next change of the channel calls it
	l.open += len(l.nodes)
	for i, node := range l.nodes {
		go func() {
			defer l.finish()
			node.Subscribe(ctx, channel, func(n Notice) {
				if ctx.Err() != nil {
					return
				}
				if n.Message == noticeReleased {
					c.noticeAt.Store(int64(l.Now()))
				}
				c.step(event{kind: eventNotice, node: i, notice: n})
			})
		}()
	}
}
