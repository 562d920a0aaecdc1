package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/handover"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
	"github.com/podlease/podlease/internal/pod/podview"
)

const pauseRights = "You need permission to list and patch Pods, and to list, create and patch that ConfigMap."

const aboutJobs = "A Job with backoffLimit: 0 fails, because its active Pod exits with code 42."

const pauseAbout = `Stops the app, and waits until each Pod has confirmed that. The active Pod ends its term, and no Pod
takes over until you run podlease resume. With the mode ask, only the task that asks stops.
` + aboutJobs + `

Sets the annotation podlease.io/paused of all Pods to true, and records the pause for new Pods in the
ConfigMap ` + pauses.ConfigMap + `.
` + pauseRights + `
The command gets no confirmation without permission to get pods/proxy, or if a firewall keeps the API
server from port 8484 of all sidecars. It then waits for the label standby and the grace period, and
warns.

If other clusters or namespaces share the lock, pause it in each of them. With permission to get
pods/proxy, the command watches for a holder there.

Exit codes:
  0  all apps have stopped, unless the command warns or --timeout is 0s
  1  a Pod has not confirmed, a holder runs elsewhere, or another error; paused Pods stay paused
  2  wrong settings`

func (t *tool) pauseCommand() *cobra.Command {
	timeout := timeoutFlag{waitsFor: "all Pods to confirm after the app has finished"}
	return t.changeCommand(&cobra.Command{
		Use: "pause [flags] NAME", Short: "stop the app: no Pod of a lock or workload is active until resume",
		Long:    pauseAbout,
		Example: t.examples([2]string{"pause web", "the workload web in the current namespace"}),
	}, func(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) error {
		return t.pause(ctx, k, scope, name, timeout.value)
	}, &timeout)
}

// pause pauses the present Pods even if it cannot record the pause, because that may be urgent.
func (t *tool) pause(
	ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string, timeout time.Duration,
) error {
	candidates, err := findLock(ctx, k, scope, "pause", name)
	if missing, ok := errors.AsType[*cluster.NotFoundError](err); ok && len(missing.Idle) > 0 {
		return fmt.Errorf("%w, so nothing has changed: to keep it stopped, leave it at 0 replicas, or set spec.suspend "+
			"of a CronJob", err)
	}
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

	r := t.requestFor(k, scope, candidates[0])
	r.Timeout = timeout
	for _, c := range candidates {
		if c.Label() == annotations.RoleActive {
			r.WarnOfJob(c)
		}
	}

	var assumed []string
	if timeout > 0 {
		if assumed, err = r.ConfirmPause(ctx, candidates); err != nil {
			return err
		}
	}
	if len(assumed) > 0 {
		fmt.Fprintf(t.Stderr, "warning: the grace period has passed, but only the role label shows that the app has "+
			"stopped in %s: for a confirmation, you need permission to get pods/proxy, a sidecar in a "+
			"container named podlease, and no firewall between the API server and the sidecar's port %s\n",
			strings.Join(assumed, ", "), candidates[0].Port())
	}

	watched, err := r.WatchOthers(ctx, candidates)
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
	case timeout == 0 || len(assumed) > 0:
		_, err = fmt.Fprintf(t.Stdout, "these Pods stay paused until you run %s resume %s\n", t.name, lock)
	default:
		_, err = fmt.Fprintf(t.Stdout, "no Pod of this lock is active until you run %s resume %s\n", t.name, lock)
	}
	return err
}

// requestFor follows the lock of a candidate, even when that Pod or its workload is gone.
func (t *tool) requestFor(k *cluster.Cluster, scope cluster.Scope, c cluster.Candidate) handover.Request {
	return handover.Request{
		Cluster: k, Printf: t.printLine,
		Find: func(ctx context.Context) ([]cluster.Candidate, error) { return k.FindAgain(ctx, scope, c) },
	}
}

// pausesOf returns one record for each namespace. The candidates are sorted by their namespaces.
func pausesOf(candidates []cluster.Candidate) (out []cluster.Pause) {
	for _, c := range candidates {
		out = append(out, cluster.Pause{Namespace: c.Namespace, Lock: c.Lock})
	}
	return slices.Compact(out)
}

// setPaused changes as many Pods as it can, and returns the first error.
func (t *tool) setPaused(
	ctx context.Context, k *cluster.Cluster, candidates []cluster.Candidate, value, result string,
) (failure error) {
	for _, c := range candidates {
		reasons := pauses.ReasonsOf(c.Annotations)
		err := k.Annotate(ctx, c, reasons.OwnKey(), value)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			failure = cmp.Or(failure, err)
			continue
		}
		if old, waits := podview.WaitsFor(c.Pod); waits {
			fmt.Fprintf(t.Stdout, "pod %s %s, and %s\n", c.ID(), result, plaintext.Escape(old.Reason()))
			continue
		}
		if reasons.Conflict != "" {
			fmt.Fprintf(t.Stdout, "pod %s stays paused, because Pod %q has other Redis nodes: run %s doctor\n",
				c.ID(), reasons.Conflict, t.name)
			continue
		}
		fmt.Fprintf(t.Stdout, "pod %s %s\n", c.ID(), result)
	}
	return failure
}
