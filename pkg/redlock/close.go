package redlock

import (
	"io"
	"time"
)

// Close ends renewals, subscriptions, repeated releases and all waiting calls. It returns when no
// request is under way, and closes the nodes only with CloseNodes. It does not release the leases
// of Acquire and TryAcquire.
//
// [Locker.Do] still releases its lease when its function has returned. Close waits for that for the
// stop budget, and at least a node timeout. After that, the nodes stay open until Do returns.
func (l *Locker) Close() {
	l.cancel()
	l.awaitWork(max(l.opt.StopBudget, l.opt.NodeTimeout))
	l.finishClosing()
}

// Closed returns a channel that is closed when Close begins.
func (l *Locker) Closed() <-chan struct{} { return l.ctx.Done() }

// DelayClose makes [Locker.Close] treat your work like a function of [Locker.Do]. So you can stop
// the work when [Locker.Closed] says so, and then call [Lease.StartRelease]. Call done exactly once
// after that. The renewals still end with Close.
func (l *Locker) DelayClose() (done func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.working++
	return l.endWork
}

func (l *Locker) endWork() {
	l.mu.Lock()
	l.working--
	if l.working == 0 {
		l.idle.Broadcast()
	}
	l.mu.Unlock()
	if l.ctx.Err() != nil {
		l.finishClosing()
	}
}

// awaitWork waits until all work of DelayClose has ended. The wait has a limit, because the work
// itself may have called Close.
func (l *Locker) awaitWork(limit time.Duration) {
	late := false
	timer := time.AfterFunc(limit, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		late = true
		l.idle.Broadcast()
	})
	defer timer.Stop()
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.working > 0 && !late {
		l.idle.Wait()
	}
}

// finishClosing publishes withheld notices, and waits for all requests. Then it closes the nodes,
// unless some work still needs them for its release.
func (l *Locker) finishClosing() {
	l.mu.Lock()
	for _, q := range l.queues {
		q.announce()
	}
	l.mu.Unlock()
	l.writeAll()
	l.mu.Lock()
	for l.open > 0 {
		l.idle.Wait()
	}
	needed := l.working > 0
	l.mu.Unlock()
	if needed || !l.opt.CloseNodes {
		return
	}
	l.nodesClosed.Do(func() {
		for _, node := range l.nodes {
			if closer, ok := node.(io.Closer); ok {
				_ = closer.Close() // no request is under way, so nothing can be lost
			}
		}
	})
}
