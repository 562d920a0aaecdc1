package webhook

import (
	"context"
	"encoding/json"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/controller/paging"
	"github.com/podlease/podlease/internal/pod/podview"
)

// history returns the Pod templates that Kubernetes keeps for a rollback, if the write needs them.
func (w *Workloads) history(ctx context.Context, write advice.Write) (history advice.History) {
	stored := write.Stored
	selector, err := metav1.LabelSelectorAsSelector(stored.Selector)
	if err != nil || !write.NeedsHistory() {
		return history
	}

	var revisions client.ObjectList = &appsv1.ControllerRevisionList{}
	if stored.Deployment != nil {
		revisions = &appsv1.ReplicaSetList{}
	}
	var newest int64 // Kubernetes counts the revisions from 1
	add := func(revision client.Object) (err error) {
		if !metav1.IsControlledBy(revision, stored.Object) {
			return nil
		}
		if len(history.Templates) == mostRevisions {
			return fmt.Errorf("the workload has more than %d", mostRevisions)
		}
		set := &appsv1.ReplicaSet{}
		switch r := revision.(type) {
		case *appsv1.ReplicaSet:
			set = r.DeepCopy() // the item would keep its page in memory
			newest = max(newest, podview.RevisionNumber(r))
		case *appsv1.ControllerRevision: // it has a patch that replaces spec.template
			err = json.Unmarshal(r.Data.Raw, set)
			newest = max(newest, r.Revision)
		}
		history.Templates = append(history.Templates, set.Spec.Template)
		return err
	}
	w.lookUp(ctx, func(ctx context.Context) {
		err = paging.Each(ctx, w.Live, revisions, add,
			client.InNamespace(stored.Namespace), client.MatchingLabelsSelector{Selector: selector})
	})
	if err != nil {
		w.Log.Error(err, "revisions of a workload not read", "namespace", stored.Namespace)
		return advice.History{HasGaps: true}
	}
	history.HasGaps = newest > int64(len(history.Templates))
	return history
}
