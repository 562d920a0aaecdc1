package redisnode

import (
	"cmp"
	"strings"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/pkg/redlock"
)

// eligibility is what INFO says about whether the server may be a node of a lock.
type eligibility struct {
	known  bool   // INFO was answered
	reason string // why the server is ineligible, or empty
	hint   string
	// replicated says that the server has a replica. It is eligible only until its first fail-over.
	replicated bool
}

// Fitness returns why the server may not count as an independent node, or an empty reason.
// known is false before the server has answered INFO, and stays false if the user may not send
// INFO: such a node counts, unless HELLO shows a replica, a cluster member or a Sentinel.
//
// These servers are ineligible: a replica; a server promoted from a replica, because it may lack
// keys of the old master; members of a cluster; Sentinels; multi-master sets; a server that may
// evict the lock. An eviction policy without maxmemory evicts nothing, so it is allowed. The
// node repeats the check, and so detects a limit that is set later.
func (n *Node) Fitness() (reason string, known bool) {
	e := n.eligibility.Load()
	return e.reason, e.known
}

// parseEligibility reads the sections server, replication and memory of INFO. Each may be empty.
func parseEligibility(server, replication, memory string) eligibility {
	e := eligibility{known: cmp.Or(server, replication, memory) != ""}
	e.replicated = cmp.Or(infoField(replication, "connected_slaves"), "0") != "0"
	mode := cmp.Or(infoField(server, "redis_mode"), infoField(server, "server_mode")) // Redis, Valkey
	master := infoField(replication, "master_host") + ":" + infoField(replication, "master_port")
	e = e.withRole(mode, infoField(replication, "role"), master)
	if e.reason != "" {
		return e
	}

	offset := infoField(replication, "second_repl_offset") // -1 without an earlier master
	if offset != "" && !strings.HasPrefix(offset, "-") {
		return e.ineligible("was promoted from a replica recently, or restarted from a data file with replication data",
			"it may lack locks that its master had: use servers without replicas. "+
				"It counts again when it has had no replica for repl-backlog-ttl")
	}

	policy := infoField(memory, "maxmemory_policy")
	limit := infoField(memory, "maxmemory")
	hasLimit := limit != "" && limit != "0"
	evicts := policy != "" && policy != "noeviction"
	if hasLimit && evicts {
		return e.ineligible("may evict locks: maxmemory "+limit+" with maxmemory-policy "+policy,
			"set maxmemory-policy noeviction")
	}
	return e
}

// withRole adds the server's mode and its role in replication. Each may be empty.
func (e eligibility) withRole(mode, role, master string) eligibility {
	switch {
	case mode == "cluster":
		return e.ineligible("is a member of a Redis Cluster", "use an independent server with cluster-enabled no")
	case mode == "sentinel":
		return e.ineligible("is a Sentinel", "give the address of an independent server")
	case role == "slave" || role == "replica":
		return e.ineligible("is a replica of "+master, "locks may be lost in replication: use independent masters")
	case role != "" && role != "master":
		return e.ineligible("has the role "+role, "multi-master sets do not exclude each other: use independent masters")
	}
	return e
}

func (e eligibility) ineligible(reason, hint string) eligibility {
	e.reason = plaintext.Escape(reason)
	e.hint = hint
	return e
}

// infoField returns the value of a line of INFO, or an empty string.
func infoField(info, name string) string {
	for line := range strings.Lines(info) {
		if value, ok := strings.CutPrefix(line, name+":"); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// setEligibility stores the result of a check, and logs a change.
func (n *Node) setEligibility(e eligibility) {
	old := n.eligibility.Swap(&e)
	newReplica := e.replicated && !old.replicated
	if newReplica && e.reason == "" && !n.cfg.AllowUnfit {
		n.warnAboutSetup("the server has a replica, so the node is ineligible after its first fail-over",
			"hint", "use independent servers without replicas: a promoted replica may lack locks")
	}
	if e.reason == old.reason {
		return
	}
	switch {
	case e.reason == "":
		n.cfg.Log.Info("Redis node is eligible again", "node", n.Name())
	case n.cfg.AllowUnfit:
		logging.Warn(n.cfg.Log, "ineligible Redis node counts because the settings allow it",
			"node", n.Name(), "reason", e.reason)
	default:
		n.warnAboutSetup("Redis node is ineligible", "reason", e.reason, "hint", e.hint)
	}
}

// checkEligible returns an error for a request that an ineligible node must not receive. A
// release is always sent, because the node may hold a key from before it became ineligible.
func (n *Node) checkEligible(op redlock.Op) error {
	e := n.eligibility.Load()
	if e.reason == "" || n.cfg.AllowUnfit || op == redlock.OpRelease {
		return nil
	}
	return n.nodeError(redlock.KindUnfit, e.hint, notExecutedError{ineligibleError(e.reason)})
}

type ineligibleError string

func (e ineligibleError) Error() string { return "the server " + string(e) }
