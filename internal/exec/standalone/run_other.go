//go:build !linux

package standalone

import (
	"context"

	"github.com/podlease/podlease/internal/exec/execcmd"
)

// Run returns the error that podlease exec works only on Linux.
func (o *Options) Run(ctx context.Context, p execcmd.Process) error { return o.Follow(ctx, p) }
