package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
)

const resumeAbout = `Sets the annotation podlease.io/paused of all Pods to false, and removes the pause from the
ConfigMap ` + pauses.ConfigMap + `. It does not check that a Pod becomes active.

During a rollout, the new revision has a head start of at most 10 s. After that, or if the new
revision fails its trial, the old one can run again.

` + pauseRights + `
Without permission to list ReplicaSets or get the StatefulSet, the youngest Pod counts as new.`

func (t *tool) resumeCommand() *cobra.Command {
	return t.changeCommand(&cobra.Command{
		Use: "resume [flags] NAME", Short: "let paused Pods become active again", Long: resumeAbout,
		Example: t.examples([2]string{"resume web", "the workload web in the current namespace"}),
	}, t.resume)
}

func (t *tool) resume(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) error {
	candidates, err := findLock(ctx, k, scope, "resume", name)
	if missing, ok := errors.AsType[*cluster.NotFoundError](err); ok {
		return t.resumeWithoutPods(ctx, k, scope, missing)
	}
	if err != nil {
		return err
	}
	// A user who may not end the pause must not resume some of the Pods.
	if err := changeRecords(ctx, candidates, k.CheckRemovePause); err != nil {
		return err
	}
	// The record stays meanwhile, because the controller resumes all Pods when it is gone.
	newest, _ := k.NewestRevisions(ctx, candidates) // a guess is good enough for a head start
	t.requestFor(k, scope, candidates[0]).GiveHeadStart(ctx, candidates, newest)

	// Ctrl-C must not leave the old Pods paused. Each request has its own deadline.
	ctx = context.WithoutCancel(ctx)
	if err := changeRecords(ctx, candidates, k.RemovePause); err != nil {
		return err
	}
	if present, err := k.FindAgain(ctx, scope, candidates[0]); err == nil {
		candidates = present
	}
	return t.setPaused(ctx, k, candidates, annotations.False, "resumed")
}

// changeRecords calls change for the record of the pause in each namespace of the candidates.
func changeRecords(
	ctx context.Context, candidates []cluster.Candidate, change func(ctx context.Context, namespace, lock string) error,
) error {
	recorded := slices.ContainsFunc(candidates, func(c cluster.Candidate) bool {
		return c.Annotations[annotations.LockPaused] != ""
	})
	for _, p := range pausesOf(candidates) {
		// A user who may only patch Pods can end a pause that has no record.
		if err := change(ctx, p.Namespace, p.Lock); err != nil && (recorded || !apierrors.IsForbidden(err)) {
			return err
		}
	}
	return nil
}

// resumeWithoutPods resumes a workload that is scaled to zero, or a CronJob between two runs.
func (t *tool) resumeWithoutPods(
	ctx context.Context, k *cluster.Cluster, scope cluster.Scope, missing *cluster.NotFoundError,
) error {
	found, err := k.FindPauses(ctx, scope, missing)
	switch {
	case err != nil && !apierrors.IsForbidden(err):
		return err
	case len(found) == 0:
		return missing
	case len(found) > 1:
		return &settings.Error{
			Text: fmt.Sprintf("resume: %q is paused in several namespaces: set --namespace", missing.Name),
		}
	}

	// Another workload of the lock may have Pods.
	own := cluster.Scope{Namespace: found[0].Namespace}
	if others, _ := k.Candidates(ctx, own.Namespace); found[0].HasPod(others) {
		return t.resume(ctx, k, own, found[0].Lock)
	}

	if err := k.RemovePause(ctx, found[0].Namespace, found[0].Lock); err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Stdout, "lock %s resumed: it has no Pods now\n", found[0].Lock)
	return err
}
