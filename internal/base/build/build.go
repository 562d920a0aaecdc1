// Package build says from which source a program was built.
package build

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
)

// commit is set by the linker. The builds of images and releases do that, because they turn off the
// Go command's own record.
var commit string

// Commit returns the program's Git commit, or an empty string if it is unknown. It ends with -dirty
// if the checkout had changes.
func Commit() string {
	info, ok := debug.ReadBuildInfo()
	if commit != "" || !ok {
		return commit
	}
	var revision, suffix string
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			revision = s.Value
		}
		if s.Key == "vcs.modified" && s.Value == "true" {
			suffix = "-dirty"
		}
	}
	return revision + suffix
}

// Version returns the version that the linker has set. If that is empty, it returns the one that the
// Go command has recorded.
func Version(linked string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		linked = cmp.Or(linked, info.Main.Version)
	}
	return cmp.Or(linked, "(devel)")
}

// Describe returns the line that a program prints for --version, without a line break.
func Describe(program, linkedVersion string) string {
	details := fmt.Sprintf("%s, %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if c := Commit(); c != "" {
		details += ", commit " + c
	}
	return fmt.Sprintf("%s %s (%s)", program, Version(linkedVersion), details)
}
