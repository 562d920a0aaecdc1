package keeper

import (
	"math"
	"runtime/debug"
)

// ignoreAppsMemorySettings restores Go's defaults. GOGC and GOMEMLIMIT are meant for the command, which
// still gets them. With GOGC=off, this process would grow until it fills the container.
func ignoreAppsMemorySettings() {
	debug.SetGCPercent(100)
	debug.SetMemoryLimit(math.MaxInt64)
}
