package redlock

import "time"

// NodeStatus is what a candidate knows about one node.
type NodeStatus struct {
	Name string
	// Up reports whether the last request was answered. While the lock has no holder, a node that has
	// failed the last request for a vote is not up either, even if it answers probes.
	Up bool
	// Unfit says why the node is ineligible: it is a replica, a cluster member, the same server
	// as another name, … It is empty if the node is eligible, or if that is not yet known.
	Unfit string
	// Mature reports whether the node's quarantine is over, so that it may grant this candidate a
	// new lease. MatureIn is how long that takes, or 0 if it is over or not known.
	Mature   bool
	MatureIn time.Duration
	// Voted reports whether this candidate's lease has a valid vote from the node.
	Voted bool
	// Latency is the round trip of the last answered request. It is 0 if there is none.
	Latency time.Duration
	// LastReply is how long ago the node last answered. It is negative if the node never has.
	LastReply time.Duration
	// Err is the error because of which the node is not up, or nil.
	Err error
	// Errors counts failed requests by kind since the start.
	Errors map[ErrorKind]uint64
}
