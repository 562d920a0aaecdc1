//go:build !linux

package cli

import (
	"context"

	"github.com/podlease/podlease/internal/exec/execcmd"
)

// run returns the error that podlease exec works only on Linux.
func (o *execOptions) run(ctx context.Context, p execcmd.Process) error { return o.Follow(ctx, p) }
