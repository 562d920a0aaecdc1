package webhook

import (
	"context"
	"encoding/json"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/controller/paging"
)

// addRevisions gives a write that needs them the Pod templates that Kubernetes keeps for a rollback. It omits
// what it cannot read.
func (w *Workloads) addRevisions(ctx context.Context, write *advice.Write) {
	stored := write.Stored
	selector, err := metav1.LabelSelectorAsSelector(stored.Selector)
	if err != nil || stored.Batch() || !write.NeedsRevisions() {
		return
	}

	var revisions client.ObjectList = &appsv1.ControllerRevisionList{}
	if stored.Deployment != nil {
		revisions = &appsv1.ReplicaSetList{}
	}
	add := func(revision client.Object) (err error) {
		if !metav1.IsControlledBy(revision, stored.Object) {
			return nil
		}
		set := &appsv1.ReplicaSet{}
		switch r := revision.(type) {
		case *appsv1.ReplicaSet:
			set = r
		case *appsv1.ControllerRevision: // it has a patch that replaces spec.template
			err = json.Unmarshal(r.Data.Raw, set)
		}
		write.AddRevision(set.Spec.Template)
		return err
	}
	w.lookUp(ctx, func(ctx context.Context) {
		err := paging.Each(ctx, w.Live, revisions, add,
			client.InNamespace(stored.Namespace), client.MatchingLabelsSelector{Selector: selector})
		if err != nil {
			w.Log.Error(err, "revisions of a workload not read", "namespace", stored.Namespace)
		}
	})
}
