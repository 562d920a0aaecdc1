package recipes

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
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
// part of a result for that long. Both settings last until the end of the transaction.
const limitPauses = `
SELECT set_config('idle_in_transaction_session_timeout', $1, true),
       set_config('tcp_user_timeout', $1, true)`

// defaultMaxPause is podlease's default TTL. A holder that pauses for so long has lost its lease.
const defaultMaxPause = 10 * time.Second

// Fenced runs transactions that only the newest holder of a lock may run.
type Fenced struct {
	DB   *sql.DB
	Lock string
	// MaxPause is how long PostgreSQL waits for the holder within a transaction, before it rolls that
	// back. Choose about one TTL. Zero means 10 seconds.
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
	if _, err := tx.ExecContext(ctx, limitPauses, fmt.Sprint(maxPause.Milliseconds())); err != nil {
		return fmt.Errorf("limit pauses: %w", err)
	}
	// For an old token, PostgreSQL changes no row, but raises no error. The rollback then ends the
	// transaction, whose other writes would succeed.
	if err := changed(tx.ExecContext(ctx, raiseFence, f.Lock, token)); err != nil {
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
