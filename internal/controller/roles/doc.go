// Package roles writes all annotations and labels that the controller gives a stored Pod. It moves
// the active role to the Pod that should have it, pauses Pods, and corrects role labels after a crash
// of a sidecar. No election depends on it, because the lease is on the Redis nodes.
package roles
