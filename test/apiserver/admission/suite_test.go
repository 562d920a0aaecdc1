// Package admission_test runs podlease-controller against a real API server, with the shipped
// rights, policies and webhook configurations.
package admission_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/internal/testkit/suite"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// timeout limits each wait. It is long, because the machine may be overloaded.
const timeout = 60 * time.Second

const system = controlplane.System

var (
	server *controlplane.Server
	// admin has the rights of an administrator, and acts for kubelets, other controllers and users.
	// objects does the same for objects of any kind.
	admin    *kubernetes.Clientset
	objects  client.Client
	service  *fakeService // of the webhooks
	replicas []*replica   // including stopped replicas
	program  string
)

func TestAdmission(t *testing.T) {
	controlplane.Need(t)
	suite.Run(t, "Admission by a real API server", 2)
}

var _ = BeforeSuite(func(ctx SpecContext) {
	SetDefaultEventuallyTimeout(timeout)
	SetDefaultEventuallyPollingInterval(50 * time.Millisecond)
	var err error
	server, err = controlplane.Start(ctx)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(server.Close)
	admin, err = server.Admin()
	Expect(err).NotTo(HaveOccurred())
	objects, err = client.New(server.AdminConfig(), client.Options{})
	Expect(err).NotTo(HaveOccurred())
	service = newFakeService()
	program = build()
	install(ctx)
	Expect(objects.Create(ctx, &corev1.Secret{
		ObjectMeta: in(system, "redis"), Data: map[string][]byte{"password": []byte("secret")},
	})).To(Succeed())
	startReplicas(ctx)
})

// Replicas run until the end of the suite, and not of the spec that starts them.
var _ = AfterSuite(func() {
	for _, r := range replicas {
		_ = r.process.Kill()
	}
})

var _ = ReportAfterEach(func(r SpecReport) {
	if !r.Failed() {
		return
	}
	for n, replica := range replicas {
		GinkgoWriter.Printf("controller %d:\n%s\n", n, replica.process.Output())
	}
})

// build builds the controller. If $PODLEASE_CONTROLLER is the path of a program, it returns that.
func build() string {
	GinkgoHelper()
	if path := os.Getenv("PODLEASE_CONTROLLER"); path != "" {
		return path
	}
	return string(sidecartest.BuildController(GinkgoTB()))
}

// install applies config/, except for the Pods. The webhooks point to the fakeService.
func install(ctx context.Context) {
	GinkgoHelper()
	// These tests use more quorums with a Secret. The chart would add their names here.
	Expect(server.Install(ctx, service.listener.Addr().(*net.TCPAddr).Port,
		`["podlease-default"]`, `["podlease-default","podlease-own","podlease-copied","podlease-payments"]`,
		`["podlease-webhook",`, `["podlease-webhook","own-webhook","redis",`)).To(Succeed())
}

// controllerConfig returns a file with the shipped configuration, for a webhook on localhost.
// replace contains pairs of an old and a new text.
func controllerConfig(replace ...string) string {
	GinkgoHelper()
	text, err := controlplane.ControllerConfig(redisNode(0), redisNode(1), redisNode(2))
	Expect(err).NotTo(HaveOccurred())
	text = strings.Replace(text, "quorums:\n", `quorums:
  open: {nodes: ["redis:6379"], copySecret: true}
  own: {nodes: ["redis:6379"], copySecret: false}
  copied: {nodes: ["redis:6379"], copySecret: true, secretName: redis}
  payments: {nodes: ["redis:6379"], copySecret: true, secretName: redis, namespaces: {matchLabels: {team: payments}}}
`, 1)
	return sidecartest.File(GinkgoTB(), strings.NewReplacer(replace...).Replace(text))
}

// redisNode returns an address where no server listens. The tests in test/redis/tenants have running
// nodes.
func redisNode(n int) string { return fmt.Sprintf("127.0.0.1:%d", n+1) }

// token returns a token of a ServiceAccount. If pod is not nil, the token is bound to the Pod.
func token(ctx context.Context, namespace, account string, pod *corev1.Pod) string {
	GinkgoHelper()
	token, err := kubetest.Token(ctx, admin, namespace, account, pod)
	Expect(err).NotTo(HaveOccurred())
	return token
}

// as returns a client with the token of a ServiceAccount.
func as(ctx context.Context, namespace, account string, pod *corev1.Pod) *kubernetes.Clientset {
	GinkgoHelper()
	c, err := kubetest.WithToken(server.AdminConfig(), token(ctx, namespace, account, pod))
	Expect(err).NotTo(HaveOccurred())
	return c
}

// in returns the metadata of an object in a namespace.
func in(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

var namespaces atomic.Int64

// namespace creates a namespace and its default ServiceAccount, and returns its name. labels
// contains pairs of a key and a value.
func namespace(ctx context.Context, labels ...string) string {
	GinkgoHelper()
	name := fmt.Sprintf("shop-%d", namespaces.Add(1))
	set := map[string]string{}
	for i := 0; i < len(labels); i += 2 {
		set[labels[i]] = labels[i+1]
	}
	newNamespace(ctx, name, set)
	return name
}

func newNamespace(ctx context.Context, name string, labels map[string]string) {
	GinkgoHelper()
	meta := metav1.ObjectMeta{Name: name, Labels: labels}
	Expect(objects.Create(ctx, &corev1.Namespace{ObjectMeta: meta})).To(Succeed())
	Expect(objects.Create(ctx, &corev1.ServiceAccount{ObjectMeta: in(name, "default")})).To(Succeed())
}

// warnings collects the warnings in the answers of the API server.
type warnings struct{ bytes.Buffer }

func (w *warnings) HandleWarningHeader(_ int, _, text string) { w.WriteString(text + "\n") }

func withWarnings() (*kubernetes.Clientset, *warnings) {
	GinkgoHelper()
	w := &warnings{}
	config := server.AdminConfig()
	config.WarningHandler = w
	c, err := kubernetes.NewForConfig(config)
	Expect(err).NotTo(HaveOccurred())
	return c, w
}

func webhookConfiguration(ctx context.Context) *admissionregistrationv1.MutatingWebhookConfiguration {
	GinkgoHelper()
	c, err := admin.AdmissionregistrationV1().MutatingWebhookConfigurations().Get(ctx, "podlease", metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	return c
}
