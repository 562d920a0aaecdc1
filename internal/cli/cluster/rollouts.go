package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// Rollout names a Deployment, a StatefulSet or a DaemonSet.
type Rollout struct {
	Kind            schema.GroupVersionResource
	Namespace, Name string
}

// Target names the workload for kubectl, as in deployment/orders.
func (r Rollout) Target() string { return strings.TrimSuffix(r.Kind.Resource, "s") + "/" + r.Name }

// FindRollouts returns the workload with a name, or else all workloads of that lock.
func (c *Cluster) FindRollouts(ctx context.Context, scope Scope, name string) (found []Rollout, err error) {
	add := func(r Rollout) {
		if r.Kind.Group == appsv1.GroupName && !slices.Contains(found, r) {
			found = append(found, r)
		}
	}

	candidates, err := c.Find(ctx, scope, name)
	missing, lacksPods := errors.AsType[*NotFoundError](err)
	kind, _, namesKind := ParseWorkload(name)
	switch {
	case lacksPods && len(missing.Idle) > 0:
		for _, w := range missing.Idle {
			add(Rollout{kindOf(w), w.Namespace, w.Name})
		}
	case lacksPods && namesKind && kind.Group != appsv1.GroupName: // Find omits a Job that has ended
	case err != nil:
		return nil, err
	}

	pods, namesLock := podsOfName(candidates, name)
	for _, pod := range pods {
		add(Rollout{pod.workloadKind(), pod.Namespace, podview.WorkloadName(pod.Pod)})
	}
	if namesLock {
		// A workload of the lock may have no Pod yet. The user needs no right to list workloads.
		workloads, _ := c.Workloads(ctx, c.namespaceOf(scope, name))
		for _, w := range workloads {
			wantsPods := w.Replicas > 0 && w.Object.GetDeletionTimestamp() == nil
			if wantsPods && w.WantsSidecar() && isOneOf(name, w.Namespace, w.Lock()) {
				add(Rollout{kindOf(w), w.Namespace, w.Name})
			}
		}
	}

	switch locks := LockNames(candidates); {
	case len(found) == 0:
		return nil, noRollout(name)
	case len(found) > 1 && len(locks) > 1:
		return nil, &settings.Error{Text: fmt.Sprintf("wait: %q matches several locks: want one of %s",
			name, strings.Join(locks, ", "))}
	}
	return found, nil
}

func noRollout(name string) error {
	return fmt.Errorf("%s is no Deployment, StatefulSet or DaemonSet, so podlease cannot judge its release: "+
		"a Job or CronJob has no rollout; to wait for a Job, run kubectl wait --for=condition=Complete", name)
}

// podsOfName narrows the Pods of a lock to those of the workload with the name, if there is one.
func podsOfName(ofLock []Candidate, name string) (pods []Candidate, namesLock bool) {
	kind, workload, namesKind := ParseWorkload(name)
	named := slices.DeleteFunc(slices.Clone(ofLock), func(c Candidate) bool {
		byKind := namesKind && c.belongsTo(kind, workload)
		return !byKind && !isOneOf(name, c.Namespace, c.Workload)
	})
	switch {
	case len(named) > 0:
		return named, false
	case len(Alive(ofLock)) > 0: // the others may be of a workload that the release has deleted
		return Alive(ofLock), true
	}
	return ofLock, len(ofLock) > 0
}

// workloadKind is zero unless a Deployment, a StatefulSet or a DaemonSet may own the Pod.
func (c Candidate) workloadKind() schema.GroupVersionResource {
	apps := appsv1.SchemeGroupVersion.WithResource
	switch kind := podview.SetKind(c.Pod); {
	case kind == "ReplicaSet" && c.Labels[appsv1.DefaultDeploymentUniqueLabelKey] != "":
		return apps("deployments")
	case kind == "StatefulSet", kind == "DaemonSet":
		return apps(strings.ToLower(kind) + "s")
	}
	return schema.GroupVersionResource{}
}
