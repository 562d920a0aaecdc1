// Package pauses defines the record of a namespace's paused locks. The tool writes it, and the
// webhook and the controller apply it to Pods. It is a ConfigMap, because it must outlive all Pods,
// work for every kind of workload, and start no rollout.
package pauses

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// ConfigMap is the name of the record in each namespace. Its values are the names of the locks.
const ConfigMap = "podlease-paused"

// KeyLength is the length of each key.
const KeyLength = 16

// MaxLocks is how many paused locks of one namespace the controller reads.
const MaxLocks = 1000

// Key returns the key of a lock in the ConfigMap, whose keys cannot contain a slash.
func Key(lock string) string {
	sum := sha256.Sum256([]byte(lock))
	return hex.EncodeToString(sum[:KeyLength/2])
}

// Annotations returns the annotations of a Pod whose lock is paused.
func Annotations() map[string]string {
	return map[string]string{annotations.Paused: annotations.True, annotations.LockPaused: annotations.True}
}
