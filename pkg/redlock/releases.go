package redlock

import (
	"fmt"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// noticeReleased is the notice that nodes publish when a holder releases its lease.
const noticeReleased = "released"

// pendingRelease is an old token that a node may still hold. The state machine asks the node to
// delete it until the node answers, or until the key has expired (rule 12).
type pendingRelease struct {
	token   string
	notice  string        // empty for a withdrawn attempt (rule 11), and beside a second holder (rule 28)
	take    take          // the last take; a release without a notice waits for its reply
	err     error         // why the last release failed
	retries int           // of a release without a notice
	retryAt time.Duration // timing.Never while the release waits for a reply
	expires time.Duration // when the key has expired
}

// releaseLease releases the current lease, or the keys of a lost one. Each node publishes a notice
// (rule 14).
func (m *lockStateMachine) releaseLease(now time.Duration) {
	if m.state == stateHolding {
		if m.ballot.updateHolding(now) {
			m.err = fmt.Errorf("lock %q: %w: it was released", m.lock, ErrLost)
			m.become(stateIdle, causeReleased)
		} else {
			m.lose(now)
		}
	}
	switch {
	case m.state != stateIdle, m.token == "": // there is no lease to release
	case m.secondHolder() != nil: // it must get these nodes, or a standby becomes the next second holder
		m.releaseToken(now, "")
	default:
		m.releaseToken(now, noticeReleased)
	}
}

// releaseToken makes the current token invalid first, and then deletes it on the nodes (rules 9 and
// 13).
//
// If a take is under way, a release with a notice follows it at once. A release without a notice
// waits for the reply to the take: the node usually refuses, and then there is nothing to release.
func (m *lockStateMachine) releaseToken(now time.Duration, notice string) {
	m.ballot.dead = true
	for i := range m.nodes {
		node := &m.nodes[i]
		if !node.take.pending && !node.take.mayHold() {
			continue
		}
		r := pendingRelease{
			token: m.token, notice: notice, take: node.take, retryAt: timing.Never,
			expires: now + m.servers.opt.TTL + m.servers.opt.NodeTimeout,
		}
		if notice != "" || !r.take.pending {
			m.sendRelease(now, i, &r)
		}
		node.releases = append(node.releases, r)
	}
	m.forgetToken()
}

// forgetToken clears the current token and the replies to it.
func (m *lockStateMachine) forgetToken() {
	m.token = ""
	m.record = ""
	m.ballot.dead = true
	for i := range m.nodes {
		m.nodes[i].take = take{}
		m.nodes[i].suspect = suspect{}
	}
}

func (m *lockStateMachine) sendRelease(now time.Duration, i int, r *pendingRelease) {
	r.retryAt = timing.Never
	m.send(now, i, m.servers.opt.NodeTimeout, Request{Op: OpRelease, Token: r.token, Notice: r.notice})
}

// onOldTakeReply handles the reply to a take of an old token. If the node does not hold the token,
// no release is sent or repeated: with short locks, they would pile up for a node that is down.
func (m *lockStateMachine) onOldTakeReply(now time.Duration, e event) {
	node := &m.nodes[e.sent.node]
	k := node.releaseOf(e.sent.request.Token)
	if k < 0 || !node.releases[k].take.pending {
		return
	}
	r := &node.releases[k]
	r.take.store(e.reply, e.err)
	switch {
	case !r.take.mayHold():
		node.releases = slices.Delete(node.releases, k, k+1)
	case r.notice == "":
		m.sendRelease(now, e.sent.node, r)
	}
}

// onReleaseReply handles the reply to a release. A release of an absent key is a success (rule 14).
func (m *lockStateMachine) onReleaseReply(now time.Duration, e event) {
	node := &m.nodes[e.sent.node]
	k := node.releaseOf(e.sent.request.Token)
	if k < 0 {
		return
	}
	r := &node.releases[k]
	if e.err == nil || now >= r.expires {
		node.releases = slices.Delete(node.releases, k, k+1)
		return
	}
	wait := m.servers.opt.NodeTimeout
	if r.notice == "" { // no standby waits for it, and in an overload it must not add to the load
		wait <<= min(r.retries, 4)
		r.retries++
	}
	// The random part prevents that many candidates repeat their releases at the same time.
	r.err = e.err
	r.retryAt = now + wait + m.randomWait(wait/2)
}

// repeatReleases sends the releases that are due again.
func (m *lockStateMachine) repeatReleases(now time.Duration) {
	for i := range m.nodes {
		for k := range m.nodes[i].releases {
			if r := &m.nodes[i].releases[k]; m.dueElseWake(now, r.retryAt) {
				m.sendRelease(now, i, r)
			}
		}
	}
}

// releaseOf returns the index of a token's release, or -1.
func (node *nodeView) releaseOf(token string) int {
	return slices.IndexFunc(node.releases, func(r pendingRelease) bool { return r.token == token })
}

// releaseHasFailed reports whether the node may still hold an old token, although it was asked to delete it.
func (node *nodeView) releaseHasFailed() bool {
	return slices.ContainsFunc(node.releases, func(r pendingRelease) bool { return r.err != nil })
}

// releasedAtQuorum reports whether a quorum no longer has a released token, or whether each node
// has answered or failed.
func (m *lockStateMachine) releasedAtQuorum(token string) bool {
	done, _ := m.releaseDone(token)
	return done || m.count(func(node *nodeView) bool { return node.releaseOf(token) < 0 }) >= Quorum(len(m.nodes))
}

// releaseDone reports whether each node has answered the release of a token, or failed. It returns
// an error if fewer than a quorum of nodes deleted the key.
func (m *lockStateMachine) releaseDone(token string) (done bool, err error) {
	var failures []error
	for i := range m.nodes {
		node := &m.nodes[i]
		k := node.releaseOf(token)
		switch {
		case k < 0: // the node has answered, or never had the token
		case node.releases[k].err == nil: // the first release is still under way
			return false, nil
		default:
			failures = append(failures, node.releases[k].err)
		}
	}
	if len(m.nodes)-len(failures) >= Quorum(len(m.nodes)) {
		return true, nil
	}
	err = fmt.Errorf("release lock %q: too few nodes answered: the lease stays until it expires", m.lock)
	return true, withNodes(err, failures)
}
