package recipes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"fmt"
	"sync"
	"time"
)

// FenceSchema creates a table with one row per lock, which protects all data of the lock.
const FenceSchema = `CREATE TABLE fence (
	lock text PRIMARY KEY,
	last_token bigint NOT NULL
)`

// The row stays locked until the transaction ends. So the transactions of one lock run one after
// the other, and no newer token can get in between.
const raiseFence = `
INSERT INTO fence (lock, last_token) VALUES ($1, $2)
ON CONFLICT (lock) DO UPDATE SET last_token = excluded.last_token
WHERE fence.last_token <= excluded.last_token`

// A holder that freezes, or whose machine dies, would keep the row locked and its successor waiting.
// So PostgreSQL ends the session if the holder sends no statement for $1 milliseconds, or reads no
// part of a result for that long. $2 announces the lock and the token to a successor. All three
// settings last until the end of the transaction.
const limitPauses = `
SELECT set_config('idle_in_transaction_session_timeout', $1, true),
       set_config('tcp_user_timeout', $1, true),
       set_config('application_name', $2, true),
       pg_backend_pid()`

// Neither timeout counts within a COPY or a pipeline. So a successor ends the sessions that block its
// own ($1), if they announce its lock ($2) and a smaller token. The tokens have one length, so $3 compares
// as text. OFFSET keeps PostgreSQL from ending a session before it has applied the conditions.
const endOldHolders = `
SELECT pg_terminate_backend(pid) FROM (
  SELECT pid FROM pg_stat_activity
  WHERE pid = ANY (pg_blocking_pids($1))
    AND starts_with(application_name, $2) AND application_name < $3 COLLATE "C"
  OFFSET 0) AS old`

// defaultMaxPause is podlease's default TTL. A holder that pauses for so long has lost its lease.
const defaultMaxPause = 10 * time.Second

// Fenced runs transactions that only the newest holder of a lock may run.
type Fenced struct {
	DB   *sql.DB
	Lock string
	// MaxPause is how long PostgreSQL waits for the holder within a transaction, before it rolls that
	// back, and how long Do waits for an older holder's transaction, before it ends that. Choose about one
	// TTL. Zero means 10 seconds.
	MaxPause time.Duration
}

// Do runs write in a transaction that first compares the tokens. A token in each row would not be
// enough: an old holder could still write rows that the new one has not written.
//
// A new holder calls Do at the beginning of its term, if necessary with a write that does nothing.
// From then on, Do rejects the old holder.
func (f Fenced) Do(ctx context.Context, token uint64, write func(*sql.Tx) error) error {
	tx, err := f.DB.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // does nothing after Commit

	maxPause := cmp.Or(f.MaxPause, defaultMaxPause)
	var session int
	limits := tx.QueryRowContext(ctx, limitPauses, fmt.Sprint(maxPause.Milliseconds()), f.announce(token))
	if err := limits.Scan(new(string), new(string), new(string), &session); err != nil {
		return fmt.Errorf("limit pauses: %w", err)
	}

	waiting, stopWaiting := context.WithCancel(ctx)
	var ending sync.WaitGroup
	ending.Go(func() { f.endOldHolders(waiting, session, token, maxPause) })
	// For an old token, PostgreSQL changes no row, but raises no error. The rollback then ends the
	// transaction, whose other writes would succeed.
	err = changed(tx.ExecContext(ctx, raiseFence, f.Lock, token))
	stopWaiting()
	ending.Wait()
	if err != nil {
		return fmt.Errorf("lock %s: %w", f.Lock, err)
	}

	if err := write(tx); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// announcedLock has a hash of the lock's name, because PostgreSQL cuts an application_name at 63 bytes.
func (f Fenced) announcedLock() string {
	hash := sha256.Sum256([]byte(f.Lock))
	return fmt.Sprintf("fence %x ", hash[:16])
}

func (f Fenced) announce(token uint64) string {
	return fmt.Sprintf("%s%020d", f.announcedLock(), token)
}

// endOldHolders ends the older transactions that block a session, after each pause until ctx ends. It
// needs a second connection, and the right to end those sessions. Without them, the session keeps waiting.
func (f Fenced) endOldHolders(ctx context.Context, session int, token uint64, pause time.Duration) {
	for {
		select {
		case <-time.After(pause):
			_, _ = f.DB.ExecContext(ctx, endOldHolders, session, f.announcedLock(), f.announce(token))
		case <-ctx.Done():
			return
		}
	}
}
