//go:build !linux

package boottime

import "time"

// epoch is an hour ago, so that no value is zero.
var epoch = time.Now().Add(-time.Hour)

// now uses Go's monotonic clock, which may stop during a suspend. So outside Linux, a user of the
// library may count as active for the rest of its lease after the machine wakes up.
func now() time.Duration { return time.Since(epoch) }
