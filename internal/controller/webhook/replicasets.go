package webhook

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/admission/podplan"
)

// withReplicaSet reads the ReplicaSet of a Pod with a forwarder. An error refuses no Pod: without
// the ReplicaSet, the Pod only takes longer to end.
func (p *Pods) withReplicaSet(ctx context.Context, req podplan.Request, pod *corev1.Pod) podplan.Request {
	name := podplan.ReplicaSetToRead(pod)
	if name == "" {
		return req
	}
	ctx, cancel := context.WithTimeout(ctx, optionalReadBudget)
	defer cancel()
	set := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "ReplicaSet"}}
	if err := p.Live.Get(ctx, types.NamespacedName{Namespace: req.Namespace, Name: name}, set); err != nil {
		p.Log.Error(err, "strategy of a Deployment not read", "namespace", req.Namespace, "replicaSet", name)
		return req
	}
	return req.WithReplicaSet(set)
}
