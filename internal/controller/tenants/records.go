package tenants

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/podlease/podlease/internal/controller/redisusers"
	"github.com/podlease/podlease/pkg/redlock"
)

// copyBudget limits the copy from one server to another. A full server takes some seconds.
const copyBudget = time.Minute

// visit has the process of each node that has accepted the users in one update, by address.
type visit map[string]redisusers.Process

// recordCopier gives each new process of a Redis server the records of scheduled runs that the other
// servers have (rule 21). It has its own goroutine, so no namespace waits for a copy.
type recordCopier struct {
	*RedisUsersOptions

	visits chan visit
	missed prometheus.Counter

	// Only run uses these.
	pending  map[string]*pendingCopy // by address
	reported bool                    // a majority lacks records, and the copier has reported that

	mu sync.Mutex
	// filled has the run_id of each server's last process that has got all records, by address. The
	// quorum's Secret keeps it, so that a new controller sees the restarts that it has missed.
	filled map[string]string
}

// pendingCopy is the progress of the copy to one process.
type pendingCopy struct {
	process  redisusers.Process
	done     sets.Set[string] // the addresses of the sources
	written  int
	reported bool // a failure
}

func newRecordCopier(options *RedisUsersOptions, registry prometheus.Registerer) *recordCopier {
	c := &recordCopier{
		RedisUsersOptions: options, visits: make(chan visit, 1), pending: map[string]*pendingCopy{},
		missed: prometheus.NewCounter(prometheus.CounterOpts{
			Name:        "podlease_redis_missed_copies_total",
			Help:        "How often a restarted Redis node has not got all records of scheduled runs.",
			ConstLabels: prometheus.Labels{"quorum": options.Quorum},
		}),
	}
	registry.MustRegister(c.missed)
	return c
}

// stored returns the new value for the quorum's Secret, or nil. The first call loads the old value.
func (c *recordCopier) stored(old []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.filled == nil {
		var loaded map[string]string
		_ = json.Unmarshal(old, &loaded) // without it, each server gets a copy
		c.filled = map[string]string{}
		for _, node := range c.Nodes {
			if runID := loaded[node.Address]; runID != "" {
				c.filled[node.Address] = runID
			}
		}
	}
	if len(c.filled) == 0 {
		return nil
	}
	value, _ := json.Marshal(c.filled) //nolint:errchkjson // it has only strings
	return value
}

// offer replaces a visit that still waits. Only one goroutine may call it, and only after stored.
func (c *recordCopier) offer(v visit) {
	select {
	case <-c.visits:
	default:
	}
	c.visits <- v
}

// run follows the visits until ctx ends. Each one continues the copies that have failed.
func (c *recordCopier) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case v := <-c.visits:
			c.follow(ctx, v)
		}
	}
}

func (c *recordCopier) follow(ctx context.Context, v visit) {
	c.mu.Lock()
	filled := maps.Clone(c.filled)
	c.mu.Unlock()

	for address, process := range v {
		if p := c.pending[address]; process.RunID != filled[address] && (p == nil || p.process != process) {
			c.pending[address] = &pendingCopy{process: process, done: sets.New(address)}
		}
	}

	// A server that the controller has never filled may be older than all records.
	var emptied []string
	for address, p := range c.pending {
		if filled[address] != "" && !p.process.Persistent {
			emptied = append(emptied, address)
		}
	}
	slices.Sort(emptied)
	majority := len(emptied) >= redlock.Quorum(len(c.Nodes)) // a record may be on these servers alone
	if majority && !c.reported {
		c.report(fmt.Errorf("redis nodes %s have restarted before their copies: "+
			"restart one at a time, and only while the controller runs", strings.Join(emptied, ", ")))
	}
	c.reported = majority

	for _, node := range c.Nodes {
		if _, answers := v[node.Address]; answers && c.pending[node.Address] != nil {
			c.fill(ctx, v, node, slices.Contains(emptied, node.Address))
		}
	}
}

// fill copies from each server that it has not copied from yet.
func (c *recordCopier) fill(ctx context.Context, v visit, node *redisusers.Node, emptied bool) {
	p := c.pending[node.Address]
	var failures error
	for _, source := range c.Nodes {
		if p.done.Has(source.Address) {
			continue
		}
		if err := c.copy(ctx, v, source, node); err != nil {
			failures = errors.Join(failures, err)
			continue
		}
		p.done.Insert(source.Address)
	}

	switch {
	case failures == nil:
		c.Log.Info("records of runs copied", "node", node.Address, "records", p.written)
		delete(c.pending, node.Address)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.filled[node.Address] = p.process.RunID
	case p.reported, ctx.Err() != nil:
	case emptied:
		p.reported = true
		c.report(fmt.Errorf("redis node %s has restarted: restart no other until the controller has "+
			"completed its copy: %w", node.Address, failures))
	default: // as in an installation, whose servers start one after the other
		p.reported = true
		c.Log.Info("records of runs not copied yet", "node", node.Address, "reason", failures.Error())
	}
}

func (c *recordCopier) copy(ctx context.Context, v visit, source, node *redisusers.Node) error {
	before, answers := v[source.Address]
	if !answers {
		return fmt.Errorf("redis node %s does not answer, or refuses the controller", source.Address)
	}

	ctx, cancel := context.WithTimeout(ctx, copyBudget)
	defer cancel()
	result, err := node.CopyRecords(ctx, source, c.Locks)
	c.pending[node.Address].written += result.Written
	if err != nil {
		return err
	}

	// The client connects again by itself, and an empty server would end the scan without an error.
	after, err := source.Process(ctx)
	if err != nil {
		return fmt.Errorf("redis node %s: %w", source.Address, err)
	}
	if after != before {
		return fmt.Errorf("redis node %s has restarted during the copy", source.Address)
	}

	if len(result.Truncated) > 0 && !v[node.Address].Persistent {
		c.report(fmt.Errorf("redis node %s has got only %d MiB of the records that redis node %s has for each of "+
			"the namespaces %q: turn persistence on", node.Address, redisusers.NamespaceRecords>>20,
			source.Address, result.Truncated))
	}
	return nil
}

// maxNote is the longest message that the API server accepts for an event, in bytes.
const maxNote = 1024

// report says that a run may be repeated. The event belongs to the quorum's Secret, which has the
// name of its StatefulSet.
func (c *recordCopier) report(why error) {
	c.missed.Inc()
	c.Log.Error(why, "records of runs not copied: a late Job may repeat a run", "quorum", c.Quorum)
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: c.Secret.Namespace, Name: c.Secret.Name}}
	note := "A late Job may repeat a run: " + why.Error()
	c.Events.Eventf(secret, nil, corev1.EventTypeWarning, "RunsNotCopied", "Copy", "%s", note[:min(len(note), maxNote)])
}
