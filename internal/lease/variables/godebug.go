package variables

import (
	"slices"
	"strings"
)

// AppGODEBUG carries the app's GODEBUG past podlease exec, whose own Go runtime may exit before main
// because of that value. Only users set it, because GODEBUG may come from the app's image, which
// the webhook cannot read.
const AppGODEBUG = "PODLEASE_APP_GODEBUG"

// ForApp returns the environment of the app's command or probe: AppGODEBUG replaces GODEBUG, unless
// it is empty.
func ForApp(env []string) []string {
	isGODEBUG := func(entry string) bool { return strings.HasPrefix(entry, "GODEBUG=") }
	for _, entry := range env {
		if value, found := strings.CutPrefix(entry, AppGODEBUG+"="); found && value != "" {
			return append(slices.DeleteFunc(slices.Clone(env), isGODEBUG), "GODEBUG="+value)
		}
	}
	return env
}
