// Package roles writes all annotations and labels that the controller gives a stored Pod. It moves
// the active role to the Pod that should have it, pauses Pods, and corrects role labels after a crash
// of a sidecar. No election depends on it, because the lease is on the Redis nodes.
//
// The controller cannot choose the next holder. It lowers the priority of the Pods that should not win
// (priorities.go), and then gives the holder's podlease.io/step-down a new value, which a sidecar follows
// once (moves.go). plan.go decides that for all Pods of a lock at once, and each Pod gets one patch.
// docs/reference/controller.md has the rules that users see.
package roles
