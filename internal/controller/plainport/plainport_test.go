package plainport_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/podlease/podlease/internal/controller/config"
	"github.com/podlease/podlease/internal/controller/plainport"

	. "github.com/onsi/gomega"
)

var (
	plainOnly = []corev1.ContainerPort{{ContainerPort: 6379}}
	tlsOnly   = []corev1.ContainerPort{{ContainerPort: 6380}}
	both      = []corev1.ContainerPort{{ContainerPort: 6379}, {ContainerPort: 6380}}

	withTLS    = []string{"rediss://redis-0.redis.system.svc:6380", "rediss://redis-1.redis.system.svc:6380"}
	withoutTLS = []string{"redis-0.redis.system.svc:6379", "redis-1.redis.system.svc:6379"}

	errDown = errors.New("the API server is down")
	down    = fake.NewClientBuilder().WithInterceptorFuncs(interceptor.Funcs{
		Get: func(context.Context, client.WithWatch, client.ObjectKey, client.Object, ...client.GetOption) error {
			return errDown
		},
	}).Build()
)

// cluster has a StatefulSet and its Pods with these ports. Nil stands for a missing object.
func cluster(template []corev1.ContainerPort, pods ...[]corev1.ContainerPort) client.Reader {
	objects := fake.NewClientBuilder()
	if template != nil {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "system", Name: "redis"}}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Ports: template}}
		objects.WithObjects(set)
	}
	for i, ports := range pods {
		if ports != nil {
			objects.WithObjects(&corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Namespace: "system", Name: fmt.Sprint("redis-", i)},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Ports: ports}}},
			})
		}
	}
	return objects.Build()
}

func chooser(cached, live client.Reader) *plainport.Chooser {
	return &plainport.Chooser{Cached: cached, Live: live, Namespace: "system", Quorums: map[string]config.Quorum{
		"default": {Nodes: withTLS, SecretName: "redis", ACLSecretName: "redis-acl"},
		"own":     {Nodes: withTLS, SecretName: "redis"},
	}}
}

func TestASidecarGetsThePlainPortOnlyWhileAPodLacksTLS(t *testing.T) {
	for name, c := range map[string]struct {
		objects client.Reader
		want    []string
	}{
		"a new installation":               {cluster(nil), nil},
		"the update has not begun":         {cluster(plainOnly, plainOnly, plainOnly), withoutTLS},
		"one Pod remains":                  {cluster(both, plainOnly, both), withoutTLS},
		"the StatefulSet is replaced":      {cluster(nil, both, plainOnly), withoutTLS},
		"the last Pod is gone":             {cluster(both, nil, both), nil},
		"the update has ended":             {cluster(both, both, both), nil},
		"the update closes the plain port": {cluster(tlsOnly, plainOnly, plainOnly), nil},
	} {
		NewWithT(t).Expect(chooser(c.objects, c.objects).ForSidecar(t.Context(), "default")).To(Equal(c.want), name)
	}
}

func TestTheUsersOwnNodesKeepTheirAddresses(t *testing.T) {
	old := cluster(both, plainOnly, plainOnly)
	NewWithT(t).Expect(chooser(old, old).ForSidecar(t.Context(), "own")).To(BeNil())
}

func TestTheControllerUsesThePlainPortOnlyOfAPodThatLacksTLS(t *testing.T) {
	g := NewWithT(t)
	half, updated := cluster(both, plainOnly, both), cluster(both, both, both)
	g.Expect(chooser(half, half).ForController(t.Context(), withTLS[0])).To(Equal(withoutTLS[0]))
	g.Expect(chooser(half, half).ForController(t.Context(), withTLS[1])).To(BeEmpty())
	g.Expect(chooser(half, updated).ForController(t.Context(), withTLS[0])).To(BeEmpty(), "the cache is late")
}

func TestAnErrorOfTheAPIServerNeverTurnsTLSOff(t *testing.T) {
	g := NewWithT(t)
	during := chooser(cluster(both, plainOnly, both), down)
	g.Expect(during.ForSidecar(t.Context(), "default")).Error().To(MatchError(errDown))
	g.Expect(during.ForController(t.Context(), withTLS[0])).Error().To(MatchError(errDown))

	after := chooser(cluster(both, both, both), down)
	g.Expect(after.ForSidecar(t.Context(), "default")).To(BeNil())
	g.Expect(after.ForController(t.Context(), withTLS[0])).To(BeEmpty())
}
