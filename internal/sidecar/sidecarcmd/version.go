package sidecarcmd

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/podlease/podlease/internal/sidecar/statusapi"
)

// buildInfo describes this program. Without a version from the linker, it returns the version that
// the Go command recorded.
func buildInfo(version string) statusapi.Build {
	b := statusapi.Build{Version: version, GoVersion: runtime.Version()}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			b.Revision = s.Value
		}
	}
	if b.Version == "" {
		b.Version = info.Main.Version
	}
	if b.Version == "" {
		b.Version = "(devel)"
	}
	return b
}

func writeVersion(w io.Writer, build statusapi.Build) error {
	_, err := fmt.Fprintf(
		w, "%s %s (%s, %s/%s)\n", program, build.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH,
	)
	return err
}
