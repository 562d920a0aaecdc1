package manifest

import (
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Foreign is an object that runs Pods, of a kind for which podlease adopt has no steps.
type Foreign struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Template corev1.PodTemplateSpec `json:"template"`
		// WorkloadRef names the workload whose template an Argo Rollout uses.
		WorkloadRef corev1.ObjectReference `json:"workloadRef"`
	} `json:"spec"`
}

// Describe names the object for a message.
func (f *Foreign) Describe() string {
	return fmt.Sprintf("%s %s (apiVersion %q)", f.Kind, f.Name, f.APIVersion)
}

// foreign returns nil unless an object of an unknown kind has containers, or borrows a template.
func foreign(kind metav1.TypeMeta, document []byte) *Foreign {
	var found Foreign
	var other struct {
		Spec struct {
			Containers  []struct{} `json:"containers"`
			JobTemplate *struct{}  `json:"jobTemplate"`
		} `json:"spec"`
	}
	// An unknown kind may use these fields for other types. They then stay empty.
	_ = json.Unmarshal(document, &found)
	_ = json.Unmarshal(document, &other)
	if len(found.Spec.Template.Spec.Containers)+len(other.Spec.Containers) == 0 &&
		found.Spec.WorkloadRef.Name == "" && other.Spec.JobTemplate == nil {
		return nil
	}
	found.TypeMeta = kind
	return &found
}
