// Package manifest reads Kubernetes objects from YAML or JSON, as helm template and kubectl get
// write them.
package manifest

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/base/plaintext"
)

// maxSize is in bytes. Charts with many CRDs have some MB.
const maxSize = 64 << 20

// Read returns the workloads, Services, claims, autoscalers and NetworkPolicies of all documents.
// It skips other kinds.
func Read(r io.Reader) (objects []metav1.Object, err error) {
	text, err := io.ReadAll(io.LimitReader(r, maxSize+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxSize {
		return nil, fmt.Errorf("it is too large: want at most %d MiB", maxSize>>20)
	}
	documents := utilyaml.NewYAMLReader(bufio.NewReader(strings.NewReader(plaintext.Clean(string(text)) + "\n")))
	for n := 1; ; n++ {
		found, err := next(documents)
		if errors.Is(err, io.EOF) {
			return objects, nil
		}
		if err != nil {
			return nil, fmt.Errorf("document %d: %w", n, err)
		}
		objects = append(objects, found...)
	}
}

func next(documents *utilyaml.YAMLReader) ([]metav1.Object, error) {
	document, err := documents.Read()
	if err != nil {
		return nil, err
	}
	if document, err = yaml.YAMLToJSON(document); err != nil {
		return nil, err
	}
	return decode(document)
}

func decode(document []byte) ([]metav1.Object, error) {
	var kind metav1.TypeMeta
	if json.Unmarshal(document, &kind) != nil {
		return nil, errors.New("it is no Kubernetes object: want a mapping with apiVersion and kind")
	}
	if kind.Kind == "List" {
		return decodeList(document)
	}
	object := newObject(kind.GroupVersionKind().GroupKind())
	if object == nil {
		return nil, nil
	}
	if err := json.Unmarshal(document, object); err != nil {
		return nil, fmt.Errorf("%s: %w", kind.Kind, err)
	}
	if scaled, ok := object.(*scaledObject); ok {
		object = scaled.autoscaler()
	}
	if object.GetName() == "" {
		object.SetName(strings.TrimSuffix(object.GetGenerateName(), "-"))
	}
	if len(validation.IsDNS1123Subdomain(object.GetName())) > 0 {
		return nil, fmt.Errorf("%s: metadata.name is %q: want 1 to 253 of a-z 0-9 . -", kind.Kind, object.GetName())
	}
	if namespace := object.GetNamespace(); namespace != "" && len(validation.IsDNS1123Label(namespace)) > 0 {
		return nil, fmt.Errorf("%s: metadata.namespace is %q: want 1 to 63 of a-z 0-9 -", kind.Kind, namespace)
	}
	return []metav1.Object{object}, nil
}

func decodeList(document []byte) (objects []metav1.Object, err error) {
	var list metav1.List
	if err := json.Unmarshal(document, &list); err != nil {
		return nil, err
	}
	for n, item := range list.Items {
		found, err := decode(item.Raw)
		if err != nil {
			return nil, fmt.Errorf("item %d: %w", n+1, err)
		}
		objects = append(objects, found...)
	}
	return objects, nil
}

func newObject(kind schema.GroupKind) metav1.Object {
	switch kind.String() {
	case "Deployment.apps":
		return &appsv1.Deployment{}
	case "StatefulSet.apps":
		return &appsv1.StatefulSet{}
	case "DaemonSet.apps":
		return &appsv1.DaemonSet{}
	case "CronJob.batch":
		return &batchv1.CronJob{}
	case "Job.batch":
		return &batchv1.Job{}
	case "Service":
		return &corev1.Service{}
	case "PersistentVolumeClaim":
		return &corev1.PersistentVolumeClaim{}
	case "HorizontalPodAutoscaler.autoscaling": // all versions have the same target and limits
		return &autoscalingv1.HorizontalPodAutoscaler{}
	case "ScaledObject.keda.sh":
		return &scaledObject{}
	case "NetworkPolicy.networking.k8s.io":
		return &networkingv1.NetworkPolicy{}
	}
	return nil
}
