package sidecarcmd

import (
	"os"
	"runtime/debug"
)

// gcPercent starts a garbage collection when the heap has grown by half. Under constant requests
// for /leader, the sidecar then has 16.0 MB of resident memory instead of 18.6 MB.
const gcPercent = 50

// tuneMemory keeps the process small, unless GOGC is set.
func tuneMemory() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
}
