//go:build !linux

package execcmd

import (
	"context"
	"errors"
	"time"
)

var errLinuxOnly = errors.New(
	"podlease exec works only on Linux, because only there it can stop all processes of the command",
)

// Follow returns an error.
func (o *Options) Follow(context.Context, Process) error { return errLinuxOnly }

func runningFor() (bool, time.Duration, error) { return false, 0, errLinuxOnly }

func runCheck(context.Context, []string, Process) (int, error) { return 0, errLinuxOnly }
