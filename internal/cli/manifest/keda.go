package manifest

import (
	"cmp"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// scaledObject has the fields of KEDA's ScaledObject that say which replicas a workload gets.
type scaledObject struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		ScaleTargetRef  autoscalingv2.CrossVersionObjectReference `json:"scaleTargetRef"`
		MinReplicaCount *int32                                    `json:"minReplicaCount"`
		MaxReplicaCount int32                                     `json:"maxReplicaCount"`
	} `json:"spec"`
}

// defaultMaxReplicaCount is that of KEDA.
const defaultMaxReplicaCount = 100

// autoscaler returns the object that KEDA would create in a cluster.
func (s *scaledObject) autoscaler() *autoscalingv2.HorizontalPodAutoscaler {
	target := s.Spec.ScaleTargetRef
	target.Kind = cmp.Or(target.Kind, "Deployment")
	return &autoscalingv2.HorizontalPodAutoscaler{
		ObjectMeta: metav1.ObjectMeta{
			Name: s.Name, Namespace: s.Namespace,
			OwnerReferences: []metav1.OwnerReference{{Kind: "ScaledObject", Name: s.Name, Controller: new(true)}},
		},
		Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
			ScaleTargetRef: target, MinReplicas: s.Spec.MinReplicaCount,
			MaxReplicas: cmp.Or(s.Spec.MaxReplicaCount, defaultMaxReplicaCount),
		},
	}
}
