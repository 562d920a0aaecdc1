package execcmd

import (
	"errors"
	"fmt"

	"github.com/podlease/podlease/internal/cmdline/exit"
)

// explainMissingProgram adds the usual cause in a Pod. podlease exec cannot see where the webhook has found
// the command.
func (o *Options) explainMissingProgram(err error) error {
	failure, hasCode := errors.AsType[*exit.Error](err)
	isMissing := hasCode && failure.Code == exit.NotFound
	if !isMissing || !InPod() || o.Sidecar == "" {
		return err
	}
	return fmt.Errorf("%w: if podlease.io/command names that program, the image's entrypoint may have changed: "+
		"run podlease adopt --check", err)
}
