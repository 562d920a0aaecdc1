package doctor

import (
	"cmp"
	"context"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/podview"
)

// strays notes the Pods that no workload owns any more, beside owned Pods of their lock. That does not
// change the exit code, because users keep such Pods on purpose.
func (e *examination) strays(ctx context.Context) (success string, err error) {
	groups := map[string][]*corev1.Pod{}
	for _, c := range e.members {
		if c.DeletionTimestamp == nil {
			group := c.Lock + " in namespace " + c.Namespace
			groups[group] = append(groups[group], c.Pod)
		}
	}

	for _, group := range slices.Sorted(maps.Keys(groups)) {
		strays, failure := e.straysAmong(ctx, groups[group])
		err = cmp.Or(err, failure)

		var names []string
		for _, pod := range strays {
			names = append(names, pod.Name)
			e.unowned = append(e.unowned, pod.UID)
		}
		if len(names) > 0 {
			e.report(strayPods, diagnosis.Fit,
				"when you no longer need these Pods, delete them, or their ReplicaSet if they have one",
				"lock %s has Pods that no workload owns: %s. No rollout updates them, and they become active if no "+
					"other Pod can", group, some(names))
		}
	}
	return "", err
}

func (e *examination) straysAmong(ctx context.Context, pods []*corev1.Pod) (strays []*corev1.Pod, err error) {
	orphaned := map[string]bool{}
	strays = podview.Strays(pods, func(name string) bool {
		if _, read := orphaned[name]; !read {
			set, failure := e.Object(ctx, appsv1.SchemeGroupVersion.WithResource("replicasets"), pods[0].Namespace, name)
			orphaned[name] = failure == nil && metav1.GetControllerOfNoCopy(set) == nil
			if !apierrors.IsNotFound(failure) {
				err = cmp.Or(err, failure)
			}
		}
		return orphaned[name]
	})
	return strays, err
}
