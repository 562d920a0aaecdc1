package redisusers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	_ "embed" // for the script
)

const (
	// largestRecord bounds a key with its value, in bytes. The records of podlease's programs have
	// less than 2600.
	largestRecord = 4 << 10
	// longestLife bounds the remaining time of a copy. Redis refuses a time near the end of its range.
	longestLife = 10 * 365 * 24 * time.Hour
	// recordOverhead is about how many bytes Redis needs for a key beside its name and its value.
	recordOverhead = 100
	// NamespaceRecords is how many bytes of a namespace's records one copy takes from one server. That
	// is about 18 000 records, or a day of twelve CronJobs that run every minute.
	NamespaceRecords = 4 << 20
)

//go:embed records.lua
var readRecords string

// Copy is the result of [Node.CopyRecords].
type Copy struct {
	// Written counts the records that the server lacked.
	Written int
	// Truncated has the namespaces whose records exceed [NamespaceRecords].
	Truncated []string
}

// CopyRecords gives this server the records of scheduled runs that another one has (rule 21). It
// replaces no key. [Node.Apply] must have succeeded for both servers: it logs in, and it gives the
// controller's user the rights for the copy, whichever file of users the server has read.
//
// CopyRecords may run beside Apply, which then waits for one batch at most.
func (n *Node) CopyRecords(ctx context.Context, from *Node, locks Locks) (Copy, error) {
	var result Copy
	used := map[string]int{} // the ACL lets a tenant write under no other name than its own
	for cursor := "0"; ; {
		batch, next, err := from.records(ctx, locks, cursor)
		if err != nil {
			return result, fmt.Errorf("read the records of redis node %s: %w", from.Address, err)
		}

		batch = slices.DeleteFunc(batch, func(r record) bool {
			namespace, _, _ := strings.Cut(strings.TrimPrefix(r.key, locks.Prefix), "/")
			used[namespace] += len(r.key) + len(r.value) + recordOverhead
			full := used[namespace] > NamespaceRecords
			if full && !slices.Contains(result.Truncated, namespace) {
				result.Truncated = append(result.Truncated, namespace)
			}
			return full
		})

		written, err := n.addRecords(ctx, batch)
		result.Written += written
		if err != nil {
			return result, fmt.Errorf("write records to redis node %s: %w", n.Address, err)
		}
		if next == "0" {
			return result, nil
		}
		cursor = next
	}
}

type record struct {
	key, value string
	leftMs     string // the remaining time
}

// records reads one batch. It leaves out keys that are too large, and keys that never expire.
func (n *Node) records(ctx context.Context, locks Locks, cursor string) (batch []record, next string, err error) {
	reply, err := n.client.EvalRO(ctx, readRecords, nil,
		cursor, locks.records(), largestRecord, longestLife.Milliseconds()).StringSlice()
	if err != nil {
		return nil, "", err
	}
	if len(reply)%3 != 1 {
		return nil, "", fmt.Errorf("the script has returned %d values: want a cursor, and three for each record", len(reply))
	}
	for r := range slices.Chunk(reply[1:], 3) {
		batch = append(batch, record{key: r[0], value: r[1], leftMs: r[2]})
	}
	return batch, reply[0], nil
}

func (n *Node) addRecords(ctx context.Context, batch []record) (written int, err error) {
	pipe := n.client.Pipeline()
	for _, r := range batch {
		pipe.Do(ctx, "set", r.key, r.value, "px", r.leftMs, "nx")
	}
	results, _ := pipe.Exec(ctx) // its error is the first one, which may only say that a key exists
	for _, result := range results {
		switch err := result.Err(); {
		case err == nil:
			written++
		case !errors.Is(err, redis.Nil):
			return written, err
		}
	}
	return written, nil
}
