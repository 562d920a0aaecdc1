package release

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// follower follows the revision that is a workload's newest when the wait begins. It lists only the Pods of
// that workload or of its lock, so other locks cost nothing.
type follower struct {
	cluster.Rollout
	cluster *cluster.Cluster
	judge   Judge

	first    advice.Workload
	revision string           // empty until it is known
	guessed  bool             // in the last look, only the Pods have told which revision is the newest
	members  []cluster.Member // the last answers of the sidecars
	trials   time.Duration    // how long both trials may take
}

// begin reads the workload for the first time. Only now does a refusal count as a missing right, because an
// API server that has just started also refuses requests.
func (f *follower) begin(ctx context.Context) (err error) {
	f.first, err = f.readWorkload(ctx)
	switch {
	case apierrors.IsForbidden(err):
		return fmt.Errorf("you may not get %s, and its Pods alone do not show whether its release has begun: "+
			"allow get on %s in namespace %s", f.Target(), f.Kind.GroupResource(), f.Namespace)
	case err != nil:
		return err
	case !f.first.WantsSidecar() && !hasOwnSidecar(f.first):
		return fmt.Errorf("the newest revision of %s does not use podlease: run kubectl rollout status --namespace %s %[1]s",
			f.Target(), f.Namespace)
	case f.first.Gated && f.first.StatefulSet != nil: // only its update depends on the version
		f.judge.Minor = f.cluster.Minor(ctx)
	}
	return nil
}

// hasOwnSidecar reports whether the user has written the sidecar into the manifest.
func hasOwnSidecar(w advice.Workload) bool {
	containers := slices.Concat(w.Template.Spec.InitContainers, w.Template.Spec.Containers)
	return podview.Named(containers, podview.ContainerName) != nil || w.Template.Labels[annotations.Role] != ""
}

func (f *follower) readWorkload(ctx context.Context) (advice.Workload, error) {
	object, err := f.cluster.Object(ctx, f.Kind, f.Namespace, f.Name)
	if err != nil {
		return advice.Workload{}, err
	}
	w, _ := advice.AsWorkload(object) // it knows each kind of a release
	return w, nil
}

// look takes one look. An error of the API server is a state too, because it may pass.
func (f *follower) look(ctx context.Context, overdue bool) State {
	state, err := f.readAndJudge(ctx, overdue)
	if err != nil {
		state = State{Reason: noAnswer(err)}
	}
	state.Namespace, state.Workload, state.Revision = f.Namespace, f.Target(), f.revision
	return state
}

// readAndJudge reads the workload before its Pods, so the Pods are never older than the spec.
func (f *follower) readAndJudge(ctx context.Context, overdue bool) (State, error) {
	f.guessed = false
	now := time.Now()
	w, err := f.readWorkload(ctx)
	gone := apierrors.IsNotFound(err)
	if err != nil && !gone {
		return State{}, err
	}
	switch {
	case gone, w.Object.GetUID() != f.first.Object.GetUID(), w.Object.GetDeletionTimestamp() != nil:
		return State{Verdict: Replaced, Reason: "the workload has been deleted"}, nil
	case !equality.Semantic.DeepEqual(w.Template, f.first.Template):
		return State{Verdict: Replaced, Reason: "an undo or a newer release has replaced the revision"}, nil
	case !statusOf(w).observed:
		return waiting("Kubernetes has not seen the last change"), nil
	}

	pods, err := f.pods(ctx, metav1.FormatLabelSelector(w.Selector))
	if err != nil {
		return State{}, err
	}
	pods = slices.DeleteFunc(pods, func(c cluster.Candidate) bool { return !c.IsOf(w) })
	look := Look{Now: now, Workload: w, Pods: pods, Newest: f.newestOfWorkload(ctx, w, pods), Overdue: overdue}
	look.Ask = func(current []cluster.Candidate) ([]cluster.Member, []cluster.Candidate, error) {
		return f.ask(ctx, current)
	}

	r := newRollout(look, f.judge.Minor)
	f.trials = max(f.trials, r.timeForTrials())
	state, err := f.judge.Judge(look)
	if state.Verdict == Failed {
		state.WayBack = WayBack(ctx, f.cluster, &w, r.old) + r.stuckPodsAdvice(f.cluster.Selected)
	}
	return state, err
}

// pods omits the Pods that have ended and may stay, such as evicted ones.
func (f *follower) pods(ctx context.Context, selector string) (found []cluster.Candidate, err error) {
	pods, err := f.cluster.Pods(ctx, f.Namespace, selector)
	for _, pod := range pods {
		goesSoon := pod.DeletionTimestamp != nil && len(pod.Finalizers) == 0
		if !podview.Finished(pod) || goesSoon {
			found = append(found, cluster.NewCandidate(pod))
		}
	}
	return found, err
}

// newestOfWorkload returns an empty string if the newest revision has no Pod. The template stays the same
// during a wait, so it looks for the revision only until it is certain.
func (f *follower) newestOfWorkload(ctx context.Context, w advice.Workload, pods []cluster.Candidate) string {
	s := statusOf(w)
	if set, ok := w.Object.(*appsv1.StatefulSet); ok {
		f.revision = set.Status.UpdateRevision
	}
	switch live := cluster.Alive(pods); {
	case f.revision != "":
	case len(live) == 0, w.Deployment != nil && s.updated == 0: // the newest ReplicaSet may still be the old one
	case s.updated == s.total && len(live) == int(s.total) && haveOneRevision(live):
		f.revision = podview.Revision(live[0].Pod)
	default:
		newest, certain := f.cluster.NewestRevisions(ctx, pods)
		if certain {
			f.revision = newest[w.ID()]
		} else if s.updated > 0 && w.Deployment != nil {
			f.guessed = true
			return guessNewest(pods)
		}
	}
	return f.revision
}

func haveOneRevision(pods []cluster.Candidate) bool {
	return !slices.ContainsFunc(pods, func(c cluster.Candidate) bool {
		return podview.Revision(c.Pod) != podview.Revision(pods[0].Pod)
	})
}

// guessNewest prefers the revision that the controller has on trial, because the youngest Pod may replace an
// old one. There must be a Pod.
func guessNewest(pods []cluster.Candidate) string {
	onTrial := slices.DeleteFunc(cluster.Alive(pods), func(c cluster.Candidate) bool {
		return !podview.ReadTrial(c.Pod).CanFail
	})
	if len(onTrial) > 0 {
		pods = onTrial
	}
	byAge := func(a, b cluster.Candidate) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) }
	return podview.Revision(slices.MaxFunc(pods, byAge).Pod)
}

// ask is [Look.Ask]. It lists the Pods of other workloads only if none of this one is active.
func (f *follower) ask(
	ctx context.Context, current []cluster.Candidate,
) (own []cluster.Member, others []cluster.Candidate, err error) {
	f.members = f.cluster.AskAgain(ctx, current, f.members)
	if slices.ContainsFunc(f.members, cluster.Member.IsActive) {
		return f.members, nil, nil
	}

	if hash := current[0].Labels[annotations.LockHash]; hash != "" {
		others, err = f.pods(ctx, annotations.LockHash+"="+hash)
	} else {
		others, err = f.cluster.Candidates(ctx, f.Namespace)
	}
	return f.members, slices.DeleteFunc(others, func(c cluster.Candidate) bool {
		return podview.Finished(c.Pod) || c.Lock != current[0].Lock || c.IsOf(f.first)
	}), err
}

// timeForTrials returns how long both trials may take, with the end of the old app before each.
func (r rollout) timeForTrials() time.Duration {
	if len(r.current) == 0 {
		return 0
	}
	one := podplan.StartLimit(r.current[0].Pod) + r.Pods[0].GracePeriod() + statusOf(r.Workload).minReady
	hasHook := func(c corev1.Container) bool { return c.Lifecycle != nil && c.Lifecycle.PostStart != nil }
	if slices.ContainsFunc(r.Workload.Template.Spec.Containers, hasHook) {
		one += timing.PostStartLimit
	}
	return 2*one + podview.SecondTrialAfter
}
