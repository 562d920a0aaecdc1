// Package roles moves the active role to the Pod that should have it, and corrects role labels
// after a crash of a sidecar. No election depends on it, because the lease is on the Redis nodes.
package roles
