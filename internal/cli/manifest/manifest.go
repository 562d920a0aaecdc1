// Package manifest reads Kubernetes objects from YAML or JSON, as helm template and kubectl get
// write them.
package manifest

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/base/textfile"
)

// Limits of a manifest. Charts with many CRDs have some MB, and some dozen levels.
const (
	maxSize   = 64 << 20 // bytes
	maxCopied = 16 << 20 // bytes that all aliases add
	maxDepth  = 200      // levels of YAML
	maxLists  = 10       // in one another; each one reads its items again
)

// reader reads one manifest.
type reader struct {
	objects []metav1.Object
	copied  int
}

// Read returns the workloads, Services, claims, autoscalers, NetworkPolicies, LimitRanges, quotas,
// ServiceAccounts and monitors of all documents. A workload of another kind is a [Foreign], and a
// network policy of another kind is a [ForeignPolicy]. Read skips all other objects.
func Read(from io.Reader) ([]metav1.Object, error) {
	text, err := io.ReadAll(io.LimitReader(from, maxSize+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxSize {
		return nil, fmt.Errorf("it is too large: want at most %d MiB", maxSize>>20)
	}
	documents := utilyaml.NewYAMLReader(bufio.NewReader(strings.NewReader(textfile.Decode(string(text)) + "\n")))
	var r reader
	for n := 1; ; n++ {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return r.objects, nil
		}
		if err == nil {
			err = r.read(document)
		}
		if err != nil {
			return nil, fmt.Errorf("document %d: %w", n, err)
		}
	}
}

func (r *reader) read(document []byte) error {
	values, err := r.values(document)
	if err != nil {
		return err
	}
	first := len(r.objects)
	for _, value := range values {
		if err := r.decode(value, metav1.TypeMeta{}, 0); err != nil {
			return err
		}
	}
	if helmSource.Match(preamble.Find(document)) {
		for _, o := range r.objects[first:] {
			o.SetLabels(labels.Merge(o.GetLabels(), labels.Set{"app.kubernetes.io/managed-by": "Helm"}))
		}
	}
	return nil
}

// helmSource matches the comment with which helm template begins a document. Its objects get the
// label that Helm adds when it installs them.
var helmSource = regexp.MustCompile(`(?m)^# Source: \S+/templates/`)

// decode reads one object or list. If the object names no kind, as in a ServiceList of the API
// server, it gets the given kind. lists counts the lists around it.
func (r *reader) decode(value []byte, kind metav1.TypeMeta, lists int) error {
	if json.Unmarshal(value, &kind) != nil {
		return errors.New("it is no Kubernetes object: want a mapping with apiVersion and kind")
	}
	if item, isList := strings.CutSuffix(kind.Kind, "List"); isList {
		return r.decodeList(value, metav1.TypeMeta{APIVersion: kind.APIVersion, Kind: item}, lists+1)
	}

	object := newObject(kind.GroupVersionKind().GroupKind())
	if object == nil {
		if other := foreign(kind, value); other != nil {
			r.objects = append(r.objects, other)
		}
		if policy := foreignPolicy(kind, value); policy != nil {
			r.objects = append(r.objects, policy)
		}
		if kind.GroupVersionKind().Group == advice.MonitorGroup && strings.HasSuffix(kind.Kind, "Monitor") {
			monitor := &advice.Monitor{TypeMeta: kind}
			if json.Unmarshal(value, monitor) == nil { // a wrong monitor scrapes nothing, and stops no plan
				r.objects = append(r.objects, monitor)
			}
		}
		if kind.APIVersion == "v1" && kind.Kind == "ServiceAccount" {
			account := &corev1.ServiceAccount{}
			_ = json.Unmarshal(value, account) // it can only cause a warning, so a wrong field stops no plan
			r.objects = append(r.objects, account)
		}
		return checkKind(kind)
	}

	if err := unmarshal(value, object); err != nil {
		return fmt.Errorf("%s: %w", kind.Kind, err)
	}
	switch o := object.(type) {
	case *scaledObject:
		object = o.autoscaler()
	case *autoscalingv2.HorizontalPodAutoscaler:
		defaultMetric(o)
	}

	object.SetName(cmp.Or(object.GetName(), strings.TrimSuffix(object.GetGenerateName(), "-")))
	if len(validation.IsDNS1123Subdomain(object.GetName())) > 0 {
		return fmt.Errorf("%s: metadata.name is %q: want 1 to 253 of a-z 0-9 . -", kind.Kind, object.GetName())
	}
	if namespace := object.GetNamespace(); namespace != "" && len(validation.IsDNS1123Label(namespace)) > 0 {
		return fmt.Errorf("%s: metadata.namespace is %q: want 1 to 63 of a-z 0-9 -", kind.Kind, namespace)
	}

	r.objects = append(r.objects, object)
	return nil
}

// defaultMetric adds the API server's default metric, the CPU utilization. That metric is also the
// only one of autoscaling/v1.
func defaultMetric(a *autoscalingv2.HorizontalPodAutoscaler) {
	if len(a.Spec.Metrics) == 0 {
		a.Spec.Metrics = []autoscalingv2.MetricSpec{{Resource: &autoscalingv2.ResourceMetricSource{
			Name: corev1.ResourceCPU, Target: autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType},
		}}}
	}
}

var kindName = regexp.MustCompile(`^[A-Z][A-Za-z0-9]*$`)

// checkKind refuses a kind that no cluster has, because the user may have meant a Service.
func checkKind(kind metav1.TypeMeta) error {
	resemblesService := strings.EqualFold(kind.Kind, "Service") && kind.APIVersion == "v1"
	if kind.APIVersion != "" && (!kindName.MatchString(kind.Kind) || resemblesService) {
		return fmt.Errorf("kind is %q: want the name of a kind, such as Service or Deployment", kind.Kind)
	}
	return nil
}

// unmarshal decodes an object. Like kubectl, it accepts 8080.0 for an integer.
func unmarshal(value []byte, object metav1.Object) error {
	var untyped map[string]any
	if err := json.Unmarshal(value, &untyped); err != nil {
		return err
	}
	value, err := json.Marshal(untyped)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(value, object); err != nil {
		return cmp.Or(unquoted(untyped, ""), err)
	}
	return nil
}

// unquoted returns an error for the first annotation or label below a path that is no string. The
// error of package json names no key.
func unquoted(tree map[string]any, path string) error {
	wantsStrings := strings.HasSuffix(path, "metadata.annotations") || strings.HasSuffix(path, "metadata.labels")
	for _, key := range slices.Sorted(maps.Keys(tree)) {
		switch value := tree[key].(type) {
		case string, nil:
		case map[string]any:
			if err := unquoted(value, path+"."+key); err != nil {
				return err
			}
		default:
			if wantsStrings {
				return fmt.Errorf(`%s[%q] is %v, which is no string: want the value in quotes, as in "1" or "off"`,
					path[1:], key, value)
			}
		}
	}
	return nil
}

func (r *reader) decodeList(value []byte, items metav1.TypeMeta, lists int) error {
	if lists > maxLists {
		return fmt.Errorf("it is nested too deeply: want at most %d lists in one another", maxLists)
	}
	var list struct {
		Items []json.RawMessage `json:"items"`
	}
	if json.Unmarshal(value, &list) != nil {
		return fmt.Errorf("%sList: items is no list: want a list of objects", items.Kind)
	}
	for n, item := range list.Items {
		if err := r.decode(item, items, lists); err != nil {
			return fmt.Errorf("item %d: %w", n+1, err)
		}
	}
	return nil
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
	case "LimitRange":
		return &corev1.LimitRange{}
	case "ResourceQuota":
		return &corev1.ResourceQuota{}
	case "HorizontalPodAutoscaler.autoscaling": // all versions have the same target and limits
		return &autoscalingv2.HorizontalPodAutoscaler{}
	case "ScaledObject.keda.sh":
		return &scaledObject{}
	case "NetworkPolicy.networking.k8s.io":
		return &networkingv1.NetworkPolicy{}
	}
	return nil
}
