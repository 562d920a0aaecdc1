package sidecartest

import (
	"slices"
	"strings"
	"time"
)

// LongTTL outlasts a spec. So a stall of the machine ends no term, and an expiry cannot hide a
// missing release.
const LongTTL = 10 * time.Minute

// ProductTimes is the flag for the times that users get by default. It is for measurements, and for
// specs that wait for an expiry or for a delay that grows with the TTL.
const ProductTimes = "--ttl=10s"

// WithDefaultLease adds the flags for a lease of [LongTTL], unless flags has a --ttl=. The given
// flags override the added ones.
func WithDefaultLease(flags ...string) []string {
	if slices.ContainsFunc(flags, func(flag string) bool { return strings.HasPrefix(flag, "--ttl=") }) {
		return flags
	}
	// Unless they are set, the renew interval and the stop budget grow with the TTL, to minutes.
	long := []string{"--ttl=" + LongTTL.String(), "--renew-interval=2s", "--stop-budget=2500ms", "--node-timeout=1s"}
	return append(long, flags...)
}
