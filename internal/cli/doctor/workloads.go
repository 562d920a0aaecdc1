package doctor

import (
	"context"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
)

// unobeyed looks for locks that have no effect. They do not change the exit code, because an app may
// ask only once a day, or read its role from the Pod's label.
func (e *examination) unobeyed(ctx context.Context) (success string, err error) {
	for _, f := range e.Unobeyed(ctx, e.members) {
		e.report(leaseNotObeyed, diagnosis.Fit, f.Remedy(), "%s", f.Problem)
	}
	return "", nil
}

// standbys reports locks whose standbys all run on the holder's machine. That does not change the
// exit code, because a cluster may have one machine, and a Pod affinity may be on purpose.
func (e *examination) standbys(context.Context) (success string, err error) {
	for _, shared := range cluster.SharedMachines(cluster.CandidatesOf(e.members)) {
		e.report(standbysShareMachine, diagnosis.Fit, shared.Advice(), "%s", shared.Found())
	}
	return "", nil
}
