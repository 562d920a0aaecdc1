package exit

import "slices"

// SparedCodes returns the sidecar's exit codes after which on-loss: restart leaves the app running:
// a clean shutdown, and an error that comes only before the first term. Settings is not among them,
// because Go also ends a panic and a fatal error of its runtime with that code.
func SparedCodes() []int32 { return []int32{OK, Unfit} }

// RestartsAllContainers reports whether on-loss: restart restarts all containers after the sidecar
// has exited with this code.
func RestartsAllContainers(code int) bool {
	return !slices.ContainsFunc(SparedCodes(), func(spared int32) bool { return int(spared) == code })
}
