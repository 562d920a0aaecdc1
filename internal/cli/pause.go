package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/handover"
	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
)

const pauseRights = "You need permission to list and patch Pods, and to list, create and patch that ConfigMap."

const pauseShared = `If other clusters or namespaces share the lock, pause it in each of them. With permission to get
pods/proxy, the command watches for a holder there. If it sees one, it names it and exits with 1.
The Pods here are paused all the same.`

func (t *tool) pauseCommand() *cobra.Command {
	return t.changeCommand(&cobra.Command{
		Use: "pause [flags] NAME", Short: "stop the app: no Pod of a lock or workload is active until resume",
		Long: "Stops the app: the active Pod ends its term, and no standby takes over. With the mode ask, only the\n" +
			"task that asks stops.\n\n" +
			"Sets the annotation podlease.io/paused of all Pods to true, and records the pause for new Pods in the\n" +
			"ConfigMap " + pauses.ConfigMap + ". Then no Pod is active until you run podlease resume.\n" + pauseRights +
			"\n\n" + pauseShared,
		Example: t.examples([2]string{"pause web", "the workload web in the current namespace"}),
	}, t.pause)
}

func (t *tool) resumeCommand() *cobra.Command {
	return t.changeCommand(&cobra.Command{
		Use: "resume [flags] NAME", Short: "let paused Pods become active again",
		Long: "Sets the annotation podlease.io/paused of all Pods to false, and removes the pause from the\n" +
			"ConfigMap " + pauses.ConfigMap + ".\n" + pauseRights,
		Example: t.examples([2]string{"resume web", "the workload web in the current namespace"}),
	}, t.resume)
}

// pause pauses the present Pods even if it cannot record the pause, because that may be urgent.
func (t *tool) pause(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) error {
	candidates, err := findLock(ctx, k, scope, "pause", name)
	if err != nil {
		return err
	}
	var notRecorded error
	for _, p := range pausesOf(candidates) {
		notRecorded = cmp.Or(notRecorded, k.RecordPause(ctx, p.Namespace, p.Lock))
	}
	if slices.ContainsFunc(candidates, func(c cluster.Candidate) bool { return c.Labels[annotations.Injected] == "" }) {
		notRecorded = errors.New("the webhook does not inject these Pods: set " + annotations.Paused + " in their template")
	}
	// Pause the active Pod last. Otherwise a standby that is not paused yet would take over.
	slices.SortStableFunc(candidates, func(a, b cluster.Candidate) int { return cmp.Compare(b.Label(), a.Label()) })
	if err := t.setPaused(ctx, k, candidates, annotations.True, "paused"); err != nil {
		return err
	}
	if notRecorded != nil {
		fmt.Fprintf(t.Stderr, "warning: the pause ends when Kubernetes creates a new Pod: %v\n", notRecorded)
	}
	watched, err := t.withLock(handover.Request{}, k, scope, "pause", name).ConfirmPause(ctx, candidates)
	shared := slices.ContainsFunc(candidates, cluster.Candidate.MayShareLock)
	switch lock := candidates[0].Lock; {
	case err != nil:
	case shared && !watched:
		_, err = fmt.Fprintf(t.Stderr, "warning: a candidate in another cluster or namespace may hold lock %s: "+
			"pause it there too; to see the holder, you need to reach the sidecars through pods/proxy\n", lock)
	case notRecorded != nil: // the warning above has said how long the pause lasts
	case shared:
		_, err = fmt.Fprintf(t.Stdout, "these Pods stay paused until you run %s resume %s; no other candidate has "+
			"taken over so far: if other clusters or namespaces share the lock, pause it there too\n", t.name, lock)
	default:
		_, err = fmt.Fprintf(t.Stdout, "no Pod of this lock is active until you run %s resume %s\n", t.name, lock)
	}
	return err
}

func (t *tool) resume(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) error {
	candidates, err := findLock(ctx, k, scope, "resume", name)
	if _, noPods := errors.AsType[*cluster.NotFoundError](err); noPods {
		return t.resumeWithoutPods(ctx, k, scope, name, err)
	}
	if err != nil {
		return err
	}
	recorded := slices.ContainsFunc(candidates, func(c cluster.Candidate) bool {
		return c.Annotations[annotations.LockPaused] != ""
	})
	for _, p := range pausesOf(candidates) {
		// A user who may only patch Pods can end a pause that has no record.
		if err := k.RemovePause(ctx, p.Namespace, p.Lock); err != nil && (recorded || !apierrors.IsForbidden(err)) {
			return err
		}
	}
	return t.setPaused(ctx, k, candidates, annotations.False, "resumed")
}

// resumeWithoutPods resumes a workload that is scaled to zero, or a CronJob between two runs.
func (t *tool) resumeWithoutPods(
	ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string, notFound error,
) error {
	found, err := k.FindPauses(ctx, scope, name)
	if _, workload, ok := cluster.ParseWorkload(name); ok && len(found) == 0 &&
		(err == nil || apierrors.IsForbidden(err)) {
		found, err = k.FindPauses(ctx, scope, workload)
	}
	switch {
	case err != nil && !apierrors.IsForbidden(err):
		return err
	case len(found) == 0:
		return notFound
	case len(found) > 1:
		return &settings.Error{Text: fmt.Sprintf("resume: %q is paused in several namespaces: set --namespace", name)}
	}
	if err := k.RemovePause(ctx, found[0].Namespace, found[0].Lock); err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Stdout, "lock %s resumed: it has no Pods now\n", found[0].Lock)
	return err
}

// pausesOf returns one record for each namespace. The candidates are sorted by their namespaces.
func pausesOf(candidates []cluster.Candidate) (out []cluster.Pause) {
	for _, c := range candidates {
		out = append(out, cluster.Pause{Namespace: c.Namespace, Lock: c.Lock})
	}
	return slices.Compact(out)
}

func (t *tool) setPaused(
	ctx context.Context, k *cluster.Cluster, candidates []cluster.Candidate, value, result string,
) error {
	for _, c := range candidates {
		reasons := pauses.ReasonsOf(c.Annotations)
		err := k.Annotate(ctx, c, reasons.OwnKey(), value)
		if apierrors.IsNotFound(err) { // the other Pods still need the change
			continue
		}
		if err != nil {
			return err
		}
		if reasons.Conflict != "" {
			fmt.Fprintf(t.Stdout, "pod %s stays paused, because Pod %q has other Redis nodes: run %s doctor\n",
				c.ID(), reasons.Conflict, t.name)
			continue
		}
		fmt.Fprintf(t.Stdout, "pod %s %s\n", c.ID(), result)
	}
	return nil
}
