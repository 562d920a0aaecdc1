package manifest

import (
	"encoding/json"
	"fmt"
	"strings"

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

// ForeignPolicy is a network policy of a kind whose rules podlease cannot read, such as one of Cilium
// or Calico.
type ForeignPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
}

// Describe names the policy for a message, with its namespace unless that is the given one.
func (f *ForeignPolicy) Describe(namespace string) string {
	kind := f.Kind
	if kind == "NetworkPolicy" { // Calico's would look like that of Kubernetes
		kind = f.GroupVersionKind().GroupKind().String()
	}
	if f.Namespace == "" || f.Namespace == namespace {
		return kind + " " + f.Name
	}
	return kind + " " + f.Namespace + "/" + f.Name
}

// foreignPolicy returns nil unless an unknown kind is a network policy. The kinds of all well-known
// plugins end in NetworkPolicy.
func foreignPolicy(kind metav1.TypeMeta, document []byte) *ForeignPolicy {
	if !strings.HasSuffix(kind.Kind, "NetworkPolicy") {
		return nil
	}
	var found ForeignPolicy
	_ = json.Unmarshal(document, &found) // it can only cause a warning, so a wrong field stops no plan
	found.TypeMeta = kind
	return &found
}
