package podstatus_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/go-logr/logr"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/transport"
	"k8s.io/utils/ptr"

	"github.com/podlease/podlease/internal/sidecar/apiserver"
	"github.com/podlease/podlease/internal/sidecar/podstatus"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/pkg/election"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const account = "orders" // of config/samples/rolebinding.yaml

// namespace is a namespace with the ServiceAccount, Role and RoleBinding of the samples.
type namespace struct{ name string }

func newNamespace(ctx context.Context) *namespace {
	GinkgoHelper()
	meta := metav1.ObjectMeta{GenerateName: "shop-"}
	created, err := admin.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: meta}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	ns := &namespace{name: created.Name}
	serviceAccount := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: account}}
	_, err = admin.CoreV1().ServiceAccounts(ns.name).Create(ctx, serviceAccount, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	var role rbacv1.Role
	readManifest(&role, "config", "samples", "role.yaml")
	_, err = admin.RbacV1().Roles(ns.name).Create(ctx, &role, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	ns.bind(ctx)
	return ns
}

// bind creates the shipped RoleBinding, and waits until the API server applies it.
func (ns *namespace) bind(ctx context.Context) {
	GinkgoHelper()
	ns.createBinding(ctx, func(*rbacv1.RoleBinding) {})
	Eventually(ns.canPublish).WithArguments(ctx).Should(BeTrue())
}

// createBinding creates the shipped RoleBinding, with a change.
func (ns *namespace) createBinding(ctx context.Context, change func(*rbacv1.RoleBinding)) {
	GinkgoHelper()
	var binding rbacv1.RoleBinding
	readManifest(&binding, "config", "samples", "rolebinding.yaml")
	change(&binding)
	_, err := admin.RbacV1().RoleBindings(ns.name).Create(ctx, &binding, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

func (ns *namespace) unbind(ctx context.Context) {
	GinkgoHelper()
	Expect(admin.RbacV1().RoleBindings(ns.name).Delete(ctx, "podlease-sidecar", metav1.DeleteOptions{})).To(Succeed())
	Eventually(ns.canPublish).WithArguments(ctx).Should(BeFalse())
}

func (ns *namespace) canPublish(ctx context.Context) (bool, error) {
	return ns.hasRight(ctx, &authorizationv1.ResourceAttributes{Verb: "patch", Resource: "pods", Subresource: "status"})
}

// bindLeases grants the rights for fencing tokens from a Lease object.
func (ns *namespace) bindLeases(ctx context.Context) {
	GinkgoHelper()
	const name = "podlease-sidecar-leases"
	ns.createBinding(ctx, func(b *rbacv1.RoleBinding) {
		b.Name, b.RoleRef.Kind, b.RoleRef.Name = name, "ClusterRole", name
	})
	right := &authorizationv1.ResourceAttributes{Group: "coordination.k8s.io", Verb: "patch", Resource: "leases"}
	Eventually(ns.hasRight).WithArguments(ctx, right).Should(BeTrue())
}

// hasRight reports whether the sidecars of the namespace have a right.
func (ns *namespace) hasRight(ctx context.Context, right *authorizationv1.ResourceAttributes) (bool, error) {
	right.Namespace = ns.name
	review, err := admin.AuthorizationV1().SubjectAccessReviews().Create(ctx, &authorizationv1.SubjectAccessReview{
		Spec: authorizationv1.SubjectAccessReviewSpec{
			User:               "system:serviceaccount:" + ns.name + ":" + account,
			ResourceAttributes: right,
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return false, err
	}
	return review.Status.Allowed, nil
}

// replace deletes a Pod immediately, and creates another one with the same name.
func (ns *namespace) replace(ctx context.Context, pod *corev1.Pod) *corev1.Pod {
	GinkgoHelper()
	ns.remove(ctx, pod)
	return ns.createPod(ctx, pod.Name)
}

func (ns *namespace) remove(ctx context.Context, pod *corev1.Pod) {
	GinkgoHelper()
	now := metav1.DeleteOptions{GracePeriodSeconds: ptr.To[int64](0)}
	Expect(admin.CoreV1().Pods(ns.name).Delete(ctx, pod.Name, now)).To(Succeed())
}

// expiredToken returns a token that expired two minutes ago. The API server accepts tokens for one
// more minute.
func (ns *namespace) expiredToken(ctx context.Context, pod *corev1.Pod) string {
	GinkgoHelper()
	a, err := admin.CoreV1().ServiceAccounts(ns.name).Get(ctx, account, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	token, err := server.Token(pod, string(a.UID), time.Now().Add(-2*time.Minute))
	Expect(err).NotTo(HaveOccurred())
	return token
}

// createPod creates a Pod, and sets its status as a kubelet does.
func (ns *namespace) createPod(ctx context.Context, name string, change ...func(*corev1.Pod)) *corev1.Pod {
	GinkgoHelper()
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name: name, Labels: map[string]string{"app": "orders"},
			Annotations: map[string]string{"example.com/note": "kept"},
		},
		Spec: corev1.PodSpec{
			ServiceAccountName: account,
			ReadinessGates:     []corev1.PodReadinessGate{{ConditionType: "podlease.io/active"}},
			Containers:         []corev1.Container{{Name: "app", Image: "example.com/app:1"}},
		},
	}
	for _, c := range change {
		c(pod)
	}
	pod, err := admin.CoreV1().Pods(ns.name).Create(ctx, pod, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	pod.Status.Phase = corev1.PodRunning
	pod.Status.Conditions = []corev1.PodCondition{
		{Type: corev1.PodScheduled, Status: corev1.ConditionTrue},
		{Type: corev1.PodReady, Status: corev1.ConditionFalse, Reason: "ReadinessGatesNotReady"},
	}
	pod, err = admin.CoreV1().Pods(ns.name).UpdateStatus(ctx, pod, metav1.UpdateOptions{})
	Expect(err).NotTo(HaveOccurred())
	return pod
}

// getPod reads a Pod with the rights of admin.
func (ns *namespace) getPod(ctx context.Context, name string) *corev1.Pod {
	GinkgoHelper()
	pod, err := admin.CoreV1().Pods(ns.name).Get(ctx, name, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	return pod
}

// role returns a Pod's role label, or an empty text if the API server does not answer.
func (ns *namespace) role(ctx context.Context, name string) string {
	pod, err := admin.CoreV1().Pods(ns.name).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return ""
	}
	return pod.Labels[podstatus.DefaultRoleLabel]
}

// setRole changes a Pod's role label with the rights of admin.
func (ns *namespace) setRole(ctx context.Context, name, role string) {
	GinkgoHelper()
	pod := ns.getPod(ctx, name)
	pod.Labels[podstatus.DefaultRoleLabel] = role
	_, err := admin.CoreV1().Pods(ns.name).Update(ctx, pod, metav1.UpdateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

// token returns a token that is bound to the Pod, like the token that a kubelet mounts.
func (ns *namespace) token(ctx context.Context, pod *corev1.Pod) string {
	GinkgoHelper()
	token, err := kubetest.Token(ctx, admin, ns.name, account, pod)
	Expect(err).NotTo(HaveOccurred())
	return token
}

func tokenFile(token string) string {
	GinkgoHelper()
	return sidecartest.File(GinkgoTB(), token)
}

// clientOf returns the client that the sidecar of a Pod has.
func (ns *namespace) clientOf(ctx context.Context, pod *corev1.Pod) *apiserver.Client {
	GinkgoHelper()
	return newClient(tokenFile(ns.token(ctx, pod)))
}

// newClientFor returns a sidecar's client for the server at host, which is the API server or a
// proxy.
func newClientFor(host, ca, tokenFile string) *apiserver.Client {
	GinkgoHelper()
	config := &transport.Config{BearerTokenFile: tokenFile, TLS: transport.TLSConfig{CAFile: ca}}
	client, err := apiserver.New(host, config)
	Expect(err).NotTo(HaveOccurred())
	return client
}

func newClient(tokenFile string) *apiserver.Client {
	GinkgoHelper()
	return newClientFor("https://"+server.Addr(), server.CAFile(), tokenFile)
}

func reference(pod *corev1.Pod) podstatus.Pod {
	return podstatus.Pod{Namespace: pod.Namespace, Name: pod.Name, UID: string(pod.UID)}
}

// startPublisher publishes the role of a fake candidate until the spec ends.
func startPublisher(api *apiserver.Client, pod podstatus.Pod) (*podstatus.Publisher, *candidate) {
	GinkgoHelper()
	pub, err := podstatus.New(podstatus.Config{API: api, Pod: pod, ReadinessGate: true, Log: logr.Discard()})
	Expect(err).NotTo(HaveOccurred())
	c := newCandidate()
	runUntilSpecEnds(func(ctx context.Context) { pub.Run(ctx, c) })
	return pub, c
}

// runUntilSpecEnds runs f in a goroutine. When the spec ends, it cancels the context and waits for
// f.
func runUntilSpecEnds(f func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(ctx)
	}()
	DeferCleanup(func() {
		cancel()
		<-done
	})
}

// candidate is a fake candidate. The spec sets its role.
type candidate struct {
	mu      sync.Mutex
	lead    election.Leadership
	changed chan struct{}
}

func newCandidate() *candidate {
	return &candidate{lead: election.Leadership{Role: election.Standby, Since: time.Now()}, changed: make(chan struct{})}
}

func (c *candidate) Leadership() election.Leadership {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lead
}

func (c *candidate) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *candidate) elect(token uint64) {
	c.set(election.Leadership{Role: election.Active, FencingToken: token, ValidFor: time.Hour})
}

func (c *candidate) lose() { c.set(election.Leadership{Role: election.Standby}) }

func (c *candidate) heldBy(holder string) {
	c.set(election.Leadership{Role: election.Standby, Holder: holder, Reason: "held by " + holder})
}

func (c *candidate) set(l election.Leadership) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.Since = time.Now()
	c.lead = l
	close(c.changed)
	c.changed = make(chan struct{})
}

// proxy forwards requests to the API server. While it has a fault, the fault answers them.
type proxy struct {
	url, ca string

	mu       sync.Mutex
	fault    http.HandlerFunc
	requests int // since the last call of fail
}

func newProxy() *proxy {
	GinkgoHelper()
	ca, err := os.ReadFile(server.CAFile())
	Expect(err).NotTo(HaveOccurred())
	roots := x509.NewCertPool()
	Expect(roots.AppendCertsFromPEM(ca)).To(BeTrue())
	behind := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: server.Addr()})
	behind.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	p := &proxy{}
	front := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fault := p.next(); fault != nil {
			fault(w, r)
			return
		}
		behind.ServeHTTP(w, r)
	}))
	DeferCleanup(front.Close)
	p.url, p.ca = front.URL, filepath.Join(GinkgoT().TempDir(), "ca.crt")
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw})
	Expect(os.WriteFile(p.ca, cert, 0o600)).To(Succeed())
	return p
}

func (p *proxy) next() http.HandlerFunc {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests++
	return p.fault
}

func (p *proxy) fail(fault http.HandlerFunc) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault, p.requests = fault, 0
}

func (p *proxy) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

// neverAnswer reads the request and never answers.
func neverAnswer(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // otherwise the server does not notice that the client has gone
	<-r.Context().Done()
}

// answerWith answers with a status, and without a Kubernetes document.
func answerWith(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if code == http.StatusTooManyRequests {
			w.Header().Set("Retry-After", "1")
		}
		w.WriteHeader(code)
	}
}
