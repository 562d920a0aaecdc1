package redlock

import (
	"context"
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/lease/naming"
)

// RunIDAllowed describes the values of Options.RunID.
const RunIDAllowed = naming.RunIDAllowed

// ValidRunID reports whether Options.RunID may have this value.
func ValidRunID(id string) bool { return naming.ValidRunID(id) }

// RanError says that the run has succeeded before, so it must not begin again.
type RanError struct {
	Lock, RunID string
	// Record says who ran it, and when.
	Record string
}

// Error names the run, who ran it and when.
func (e *RanError) Error() string {
	return fmt.Sprintf("lock %q: run %s has succeeded: %q", e.Lock, e.RunID, e.Record)
}

// RecordRun makes the nodes remember that the run Options.RunID has succeeded, and returns when a
// quorum does. Call it before Release: then no candidate begins the run again. The error says that
// no quorum has confirmed the record in time, so another candidate may repeat the run.
func (le *Lease) RecordRun(ctx context.Context) error {
	c := le.contender
	opt := &le.contender.locker.opt
	recorded := false
	if opt.RunID == "" {
		return fmt.Errorf("lock %q: no run to record: set Options.RunID", le.Lock())
	}
	now := time.Now().UTC().Format(time.RFC3339) //nolint:forbidigo // for people
	record := fmt.Sprintf("%.400s at %s%.80s", opt.Identity, now, opt.RecordNote)
	c.step(event{kind: eventRecord, lease: le.token, record: record})
	err := c.wait(ctx, func() bool {
		recorded = le.ended == nil && c.stateMachine.recorded(opt.Clock())
		return recorded || le.ended != nil
	})
	switch {
	case recorded:
		return nil
	case err == nil: // the lease has ended first
		err = le.ended
	default:
		c.query(func(time.Duration) { err = withNodes(err, c.stateMachine.voteErrors()) })
	}
	return fmt.Errorf("run %s not recorded at a quorum: %w", opt.RunID, err)
}

// recordRun starts a renewal with the record: a node writes it only where the key has the lease's
// token. Each later renewal repeats it.
func (m *lockStateMachine) recordRun(now time.Duration, record string) {
	if m.state != stateHolding {
		return
	}
	m.record = record
	// As a renewal, the round is repeated soon if too few nodes answer.
	m.renewal.running = true
	m.renewal.began = now
	for i := range m.nodes {
		m.askAgain(now, i)
	}
}

// recorded reports whether a quorum with valid votes has confirmed the record. Until now, no other
// candidate can have won since the run began. Any later quorum shares a node with this one, and
// meets the record there (rule 21).
func (m *lockStateMachine) recorded(now time.Duration) bool {
	confirmed := 0
	for i := range m.ballot.votes {
		if m.ballot.isValid(i, now) && m.nodes[i].record == m.record {
			confirmed++
		}
	}
	return m.record != "" && confirmed >= m.ballot.quorum
}

// ranError returns an error if a node knows that the run has succeeded.
func (m *lockStateMachine) ranError() error {
	for i := range m.nodes {
		if r := m.nodes[i].record; r != "" {
			return &RanError{Lock: m.lock, RunID: m.servers.opt.RunID, Record: r}
		}
	}
	return nil
}
