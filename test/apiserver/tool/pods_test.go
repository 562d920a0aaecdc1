package tool_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const redisNodes = "redis-0:6379,redis-1:6379,redis-2:6379"

// sidecar is a fake sidecar.
type sidecar struct {
	sidecarclient.Document
	nodes   []map[string]any // of /readyz
	metrics string
	asked   *bool                  // nil in an older sidecar
	history *sidecarclient.History // the same
	// first replaces the Document in one reply.
	first atomic.Pointer[sidecarclient.Document]
	looks atomic.Int32 // counts the requests for the Document
}

func (s *sidecar) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.RequestURI() { // a real sidecar refuses parameters that it does not know
	case "/v1/leadership":
		s.looks.Add(1)
		_ = json.NewEncoder(w).Encode(cmp.Or(s.first.Swap(nil), &s.Document))
	case "/v1/history":
		if s.history == nil {
			w.WriteHeader(http.StatusNotFound)
		}
		_ = json.NewEncoder(w).Encode(s.history)
	case "/metrics":
		_, _ = fmt.Fprint(w, s.metrics)
	case "/readyz":
		w.WriteHeader(http.StatusServiceUnavailable) // it has a body too
		_ = json.NewEncoder(w).Encode(map[string]any{"ok": false, "nodes": s.nodes, "asked": s.asked})
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

// answersAs returns a sidecar that reaches all three nodes. A standby needs a reason.
func answersAs(role, reason string) *sidecar {
	s := &sidecar{Document: sidecarclient.Document{
		Lock: "any", Identity: "any", Role: role, Active: role == "active", Reason: reason, State: "held-by-other",
		Since: sidecarclient.Time{Time: time.Now().Add(-3 * time.Hour)}, AsOf: sidecarclient.Time{Time: time.Now()},
		Quorum: sidecarclient.VoteCount{Size: 3, Needed: 2},
	}}
	if s.Active {
		s.State, s.FencingToken = "active", 42
	}
	for _, name := range []string{"redis-0:6379", "redis-1:6379", "redis-2:6379"} {
		s.nodes = append(s.nodes, map[string]any{"name": name, "ok": true, "detail": "answered 1s ago"})
	}
	return s
}

// without makes a node not answer the sidecar.
func (s *sidecar) without(node int) *sidecar {
	s.nodes[node]["ok"], s.nodes[node]["detail"] = false, "connection refused"
	return s
}

// pod describes a Pod of a Deployment, as the webhook has changed it.
type pod struct {
	namespace, workload, name string
	label                     string // the role
	sidecar                   *sidecar
	change                    func(*corev1.Pod)
}

// create creates the Pod, and starts its sidecar. The kubelet's part is to set the status.
func (p pod) create(ctx context.Context) {
	GinkgoHelper()
	port := "1" // does not answer
	if p.sidecar != nil {
		s := httptest.NewServer(p.sidecar)
		DeferCleanup(s.Close)
		_, port, _ = net.SplitHostPort(s.Listener.Addr().String())
	}
	number, err := strconv.Atoi(port)
	Expect(err).NotTo(HaveOccurred())
	lock := p.namespace + "/" + p.workload
	always, yes := corev1.ContainerRestartPolicyAlways, true
	made := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: p.namespace, Name: p.name,
			Labels: map[string]string{
				"podlease.io/injected": "true", "podlease.io/role": p.label, "pod-template-hash": "5d",
			},
			Annotations: map[string]string{
				"podlease.io/lock": lock,
				"podlease.io/status": fmt.Sprintf(`{"version":"1.0.0","lock":%q,"quorum":"default","fencing":"redis"}`,
					lock),
			},
			OwnerReferences: []metav1.OwnerReference{{
				APIVersion: "apps/v1", Kind: "ReplicaSet", Name: p.workload + "-5d", UID: "1", Controller: &yes,
			}},
		},
		Spec: corev1.PodSpec{
			ServiceAccountName: "default",
			InitContainers: []corev1.Container{{
				Name: "podlease", Image: "sidecar", RestartPolicy: &always,
				Args:  []string{"--lock=" + lock, "--redis=" + redisNodes},
				Ports: []corev1.ContainerPort{{Name: "podlease", ContainerPort: int32(number)}},
			}},
			Containers: []corev1.Container{{Name: "app", Image: "app"}},
		},
	}
	if p.change != nil {
		p.change(made)
	}
	status := made.Status
	made, err = admin.CoreV1().Pods(p.namespace).Create(ctx, made, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	made.Status = status
	made.Status.Phase = corev1.PodRunning
	made.Status.PodIP, made.Status.PodIPs = "127.0.0.1", []corev1.PodIP{{IP: "127.0.0.1"}}
	_, err = admin.CoreV1().Pods(p.namespace).UpdateStatus(ctx, made, metav1.UpdateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

// annotation returns an annotation of a Pod.
func annotation(ctx context.Context, namespace, name, key string) string {
	GinkgoHelper()
	p, err := admin.CoreV1().Pods(namespace).Get(ctx, name, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	return p.Annotations[key]
}

// newNamespace creates a namespace. The spec deletes its Pods, because there is no controller that
// deletes a namespace.
func newNamespace(ctx context.Context, name string) string {
	GinkgoHelper()
	_, err := admin.CoreV1().Namespaces().
		Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	_, err = admin.CoreV1().ServiceAccounts(name).
		Create(ctx, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func(ctx context.Context) error {
		return admin.CoreV1().Pods(name).DeleteCollection(ctx, metav1.DeleteOptions{GracePeriodSeconds: new(int64)},
			metav1.ListOptions{})
	})
	return name
}

// allow gives a ServiceAccount rights in its namespace.
func allow(ctx context.Context, namespace, account string, rules ...rbacv1.PolicyRule) {
	GinkgoHelper()
	role := metav1.ObjectMeta{Name: account}
	_, err := admin.RbacV1().Roles(namespace).
		Create(ctx, &rbacv1.Role{ObjectMeta: role, Rules: rules}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	_, err = admin.RbacV1().RoleBindings(namespace).Create(ctx, &rbacv1.RoleBinding{
		ObjectMeta: role,
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: account},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: namespace, Name: account}},
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

// reader returns the token of a user who may only list Pods in a namespace.
func reader(ctx context.Context, namespace string) string {
	GinkgoHelper()
	_, err := admin.CoreV1().ServiceAccounts(namespace).
		Create(ctx, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "reader"}}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	allow(ctx, namespace, "reader", rbacv1.PolicyRule{
		APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list"},
	})
	token, err := kubetest.Token(ctx, admin, namespace, "reader", nil)
	Expect(err).NotTo(HaveOccurred())
	return token
}
