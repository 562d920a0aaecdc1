package cluster

import (
	"context"
	"net/http"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
)

// The kinds of objects for Request and List.
var (
	Pods                      = corev1.SchemeGroupVersion.WithResource("pods")
	Services                  = corev1.SchemeGroupVersion.WithResource("services")
	Namespaces                = corev1.SchemeGroupVersion.WithResource("namespaces")
	EndpointSlices            = discoveryv1.SchemeGroupVersion.WithResource("endpointslices")
	LocalSubjectAccessReviews = authorizationv1.SchemeGroupVersion.WithResource("localsubjectaccessreviews")
	MutatingWebhooks          = admissionregistrationv1.SchemeGroupVersion.WithResource("mutatingwebhookconfigurations")
)

// objects has a client for each group that the tool reads. The clientset of client-go supports all
// kinds, but adds 25 MB to the program.
type objects struct {
	clients map[schema.GroupVersion]rest.Interface
	params  runtime.ParameterCodec
}

func newObjects(rc *rest.Config, client *http.Client) (*objects, error) {
	scheme := runtime.NewScheme()
	kinds := runtime.SchemeBuilder{
		admissionregistrationv1.AddToScheme, authorizationv1.AddToScheme, corev1.AddToScheme, discoveryv1.AddToScheme,
		appsv1.AddToScheme, autoscalingv2.AddToScheme, batchv1.AddToScheme, networkingv1.AddToScheme,
	}
	if err := kinds.AddToScheme(scheme); err != nil {
		return nil, err
	}

	o := &objects{clients: map[schema.GroupVersion]rest.Interface{}, params: runtime.NewParameterCodec(scheme)}
	for _, group := range scheme.PrioritizedVersionsAllGroups() {
		cfg := rest.CopyConfig(rc)
		cfg.GroupVersion, cfg.APIPath = &group, "/apis"
		if group.Group == "" {
			cfg.APIPath = "/api"
		}
		// Both ends need much more CPU time for a list of Pods in JSON.
		cfg.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
		cfg.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()

		made, err := rest.RESTClientForConfigAndClient(cfg, client)
		if err != nil {
			return nil, err
		}
		o.clients[group] = made
	}
	return o, nil
}

// Request begins a request. An empty namespace means all namespaces, or an object without one.
func (o *objects) Request(method string, kind schema.GroupVersionResource, namespace string) *rest.Request {
	return o.clients[kind.GroupVersion()].Verb(method).
		NamespaceIfScoped(namespace, namespace != "").Resource(kind.Resource)
}

// List reads one page of objects into a list.
func (o *objects) List(
	ctx context.Context, kind schema.GroupVersionResource, namespace string, options metav1.ListOptions,
	into runtime.Object,
) error {
	return o.Request(http.MethodGet, kind, namespace).VersionedParams(&options, o.params).Do(ctx).Into(into)
}
