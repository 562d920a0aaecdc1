// Command podlease-exec provides "podlease exec" in the containers of Pods that have a sidecar. An
// init container copies it into the Pod, under the name podlease. It is small, because each
// Pod has a copy and each probe starts it.
package main

import (
	"context"
	"os"

	"github.com/podlease/podlease/internal/exec/execcmd"
	"github.com/podlease/podlease/internal/exec/keeper"
)

// version is set by the linker in a release build.
var version = "(devel)"

func main() {
	keeper.Main()
	os.Exit(execcmd.Main(context.Background(), version, os.Args[1:], os.Environ(), os.Stdout, os.Stderr))
}
