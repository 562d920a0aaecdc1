package execcmd

import (
	"path/filepath"
	"slices"
)

// signalsGroup reports whether the command's whole process group gets a signal.
func (o *Options) signalsGroup() bool {
	if o.signalTo == toAuto {
		return o.Sidecar == ""
	}
	return o.signalTo == toGroup
}

// signalsTwice reports whether the default of --signal-to gives the app each signal twice. Only the
// name of a launcher shows that it passes signals on to a child in its own group.
func (o *Options) signalsTwice() bool {
	return o.signalTo == toAuto && o.signalsGroup() && slices.Contains([]string{"npm", "npx"}, filepath.Base(o.command[0]))
}
