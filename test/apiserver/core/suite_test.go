package core_test

import (
	"context"
	"encoding/pem"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os/exec"
	"testing"
	"time"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/test/interop/rediscontainer"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var (
	server *controlplane.Server
	redis  []*redistest.Server
	// admin and objects have all rights. They act for users and kubelets.
	admin   *kubernetes.Clientset
	objects client.Client

	sidecarProgram string
	programs       = map[string]*child.Process{}
)

func init() {
	flag.StringVar(&sidecarProgram, "sidecar", "", "run this sidecar, such as that of a release")
}

func TestCore(t *testing.T) {
	controlplane.Need(t)
	if err := rediscontainer.Available(t.Context()); err != nil {
		need.Skip(t, err.Error())
	}
	RegisterFailHandler(Fail)
	RunSpecs(t, "The core, on envtest and Redis containers")
}

// The suite installs what the chart installs.
var _ = BeforeSuite(func(ctx SpecContext) {
	SetDefaultEventuallyTimeout(2 * time.Minute) // the machine may be busy
	SetDefaultEventuallyPollingInterval(200 * time.Millisecond)
	SetDefaultConsistentlyPollingInterval(200 * time.Millisecond)
	EnforceDefaultTimeoutsWhenUsingContexts()
	if sidecarProgram == "" {
		sidecarProgram = string(sidecartest.Build(GinkgoTB()))
	}
	var err error
	server, err = controlplane.Start(ctx)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(server.Close)
	admin, err = server.Admin()
	Expect(err).NotTo(HaveOccurred())
	objects, err = client.New(server.AdminConfig(), client.Options{})
	Expect(err).NotTo(HaveOccurred())

	nodes := []string{freeAddr(), freeAddr(), freeAddr()}
	startController(ctx, nodes)
	users := awaitSecret(ctx, controlplane.System, "podlease-redis-default-acl")["users.acl"]
	for _, addr := range nodes {
		redis = append(redis, rediscontainer.Start(GinkgoTB(), rediscontainer.At(addr), redistest.WithUserLines(users)))
	}
})

var _ = JustAfterEach(func() {
	if CurrentSpecReport().Failed() {
		for name, process := range programs {
			GinkgoWriter.Printf("--- output of %s:\n%s\n", name, process.Output())
		}
	}
})

func startController(ctx context.Context, nodes []string) {
	GinkgoHelper()
	webhook, health := freeAddr(), freeAddr()
	Expect(server.Install(ctx, int(netip.MustParseAddrPort(webhook).Port()))).To(Succeed())
	config, err := controlplane.ControllerConfig(nodes...)
	Expect(err).NotTo(HaveOccurred())
	token, err := kubetest.Token(ctx, admin, controlplane.System, "podlease-controller", nil)
	Expect(err).NotTo(HaveOccurred())
	controller := start("the controller", exec.Command(string(sidecartest.BuildController(GinkgoTB())),
		"--config="+sidecartest.File(GinkgoTB(), config), "--namespace="+controlplane.System,
		"--kubeconfig="+sidecartest.File(GinkgoTB(), server.Kubeconfig("token: "+token)),
		"--webhook-listen="+webhook, "--health-listen="+health, "--metrics-listen="+freeAddr()))
	Eventually(ctx, answersOK).WithArguments(health, "/readyz").Should(BeTrue(), controller.Output)
}

// delayStatusWrites adds a policy's webhook that is down. The API server waits for it in each write to
// a status in the Pod's namespace, and then accepts the write.
func delayStatusWrites(ctx context.Context, p *pod, delay time.Duration) {
	GinkgoHelper()
	silent := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice the client's end
		<-r.Context().Done()
	}))
	DeferCleanup(func() { _ = silent.Config.Close() })
	Expect(objects.Create(ctx, &admissionregistrationv1.ValidatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: p.Namespace},
		Webhooks: []admissionregistrationv1.ValidatingWebhook{{
			Name: "policy.example.com", AdmissionReviewVersions: []string{"v1"},
			SideEffects:   new(admissionregistrationv1.SideEffectClassNone),
			FailurePolicy: new(admissionregistrationv1.Ignore), TimeoutSeconds: new(int32(delay.Seconds())),
			ClientConfig: admissionregistrationv1.WebhookClientConfig{
				URL: &silent.URL, CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: silent.Certificate().Raw}),
			},
			NamespaceSelector: metav1.SetAsLabelSelector(map[string]string{corev1.LabelMetadataName: p.Namespace}),
			Rules: []admissionregistrationv1.RuleWithOperations{{
				Operations: []admissionregistrationv1.OperationType{admissionregistrationv1.Update},
				Rule: admissionregistrationv1.Rule{
					APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods/status"},
				},
			}},
		}},
	})).To(Succeed())
	Eventually(ctx, func() error {
		limited, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		return kubetest.PatchPod(limited, admin, p.Pod, "{}", "status")
	}).Should(MatchError(context.DeadlineExceeded))
}

// start runs a program until the end of the spec, or of the container that calls it.
func start(name string, cmd *exec.Cmd) *child.Process {
	GinkgoHelper()
	process, err := child.Start(cmd)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(process.Kill)
	programs[name] = process
	return process
}

// awaitSecret waits for a Secret of the controller, as a kubelet does.
func awaitSecret(ctx context.Context, namespace, name string) map[string][]byte {
	GinkgoHelper()
	secret := &corev1.Secret{}
	Eventually(ctx, objects.Get).WithArguments(client.ObjectKey{Namespace: namespace, Name: name}, secret).
		Should(Succeed())
	return secret.Data
}

func freeAddr() string {
	GinkgoHelper()
	port, err := child.FreePort()
	Expect(err).NotTo(HaveOccurred())
	return fmt.Sprintf("127.0.0.1:%d", port)
}

func answersOK(ctx context.Context, addr, path string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, http.NoBody)
	Expect(err).NotTo(HaveOccurred())
	response, err := (&http.Client{Timeout: 10 * time.Second}).Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
