// Package flux_test applies commits with Flux's own library, which dry-runs all objects before it
// writes one.
package flux_test

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/fluxcd/pkg/ssa"
	"github.com/fluxcd/pkg/ssa/utils"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/gomega"
)

// deployment takes the name, the replicas, the annotations and the app's port.
const deployment = `---
apiVersion: apps/v1
kind: Deployment
metadata: {namespace: default, name: %s}
spec:
  replicas: %d
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}, annotations: {%[3]s}}
    spec: {containers: [{name: app, image: app, command: [/app], ports: [{containerPort: 8080, protocol: %s}]}]}
`

// service takes the name, the rest of the selector and the protocol.
const service = `---
apiVersion: v1
kind: Service
metadata: {namespace: default, name: %s}
spec: {selector: {app: %[1]s, %s}, ports: [{port: 8080, protocol: %s}]}
`

// monitored is the policy of a namespace that admits only monitoring.
const monitored = `---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {namespace: shop, name: monitoring}
spec: {podSelector: {}, ingress: [{from: [{namespaceSelector: {matchLabels: {team: monitoring}}}]}]}
`

// serversPolicy opens the app's port, and the forwarder's two.
const serversPolicy = `---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {namespace: shop, name: web}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress:
  - ports: [{port: 8080}, {port: tcp-8080}]
  - {from: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: 29000, endPort: 29999}]}
`

const (
	worker = "podlease.io/mode: worker"
	active = "podlease.io/role: active"
)

// commit has the Deployment first, because Flux chooses the order itself.
func commit(name, protocol string, replicas int, annotations, selector string) string {
	return fmt.Sprintf(deployment, name, replicas, annotations, protocol) + fmt.Sprintf(service, name, selector, protocol)
}

func TestFluxAppliesOnlyARightCommit(t *testing.T) {
	objects := install(t)
	owner := ssa.Owner{Field: "kustomize-controller", Group: "kustomize.toolkit.fluxcd.io"}
	flux := ssa.NewResourceManager(objects, nil, owner)
	apply := func(commit string) error {
		parsed, err := utils.ReadObjects(strings.NewReader(commit))
		if err == nil {
			flux.SetOwnerLabels(parsed, "apps", "flux-system")
			_, err = flux.ApplyAllStaged(t.Context(), parsed, ssa.DefaultApplyOptions())
		}
		return err
	}
	replicas := func(name string) (int32, error) {
		d := &appsv1.Deployment{}
		if err := objects.Get(t.Context(), client.ObjectKey{Namespace: "default", Name: name}, d); err != nil {
			return 0, err
		}
		return *d.Spec.Replicas, nil
	}
	adopted := func(g Gomega, name string) {
		g.Expect(apply(commit(name, "TCP", 1, "", ""))).To(Succeed())
		g.Expect(apply(commit(name, "TCP", 1, worker, ""))).To(Succeed())
	}

	t.Run("a commit corrects a Service and adds a standby", func(t *testing.T) {
		g := NewWithT(t)
		adopted(g, "orders")
		g.Expect(apply(commit("orders", "TCP", 2, worker, active))).To(Succeed())
		g.Expect(replicas("orders")).To(BeEquivalentTo(2))
	})
	t.Run("a commit creates a UDP collector and its Service", func(t *testing.T) {
		g := NewWithT(t)
		g.Expect(apply(commit("collector", "UDP", 2, worker, active))).To(Succeed())
		g.Expect(replicas("collector")).To(BeEquivalentTo(2))
	})
	t.Run("a commit creates a server and its policy in a namespace that admits only monitoring", func(t *testing.T) {
		g := NewWithT(t)
		g.Expect(objects.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}})).To(Succeed())
		g.Expect(apply(monitored)).To(Succeed())
		server := strings.ReplaceAll(commit("web", "TCP", 2, "podlease.io/mode: server", ""), "default", "shop")

		withoutFlux, err := utils.ReadObjects(strings.NewReader(server))
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(objects.Create(t.Context(), withoutFlux[0])).To(MatchError(ContainSubstring("no NetworkPolicy")))

		g.Expect(apply(monitored + server + serversPolicy)).To(Succeed())
		g.Expect(objects.Create(t.Context(), withoutFlux[0])).To(MatchError(apierrors.IsAlreadyExists, "passes the webhook"))
	})
	t.Run("a commit that forgets the Service adds no standby", func(t *testing.T) {
		g := NewWithT(t)
		adopted(g, "forgotten")
		g.Expect(apply(commit("forgotten", "TCP", 2, worker, ""))).To(MatchError(ContainSubstring("service/forgotten")))
		g.Expect(replicas("forgotten")).To(BeEquivalentTo(1))
	})
}

// install starts an API server and the controller, and returns an administrator's client.
func install(t *testing.T) client.Client {
	t.Helper()
	controlplane.Need(t)
	g := NewWithT(t)
	server, err := controlplane.Start(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = server.Close() })

	var ports [3]int
	for n := range ports {
		ports[n], err = child.FreePort()
		g.Expect(err).NotTo(HaveOccurred())
	}
	address := func(n int) string { return fmt.Sprint("127.0.0.1:", ports[n]) }
	g.Expect(server.Install(t.Context(), ports[0])).To(Succeed())

	admin, err := server.Admin()
	g.Expect(err).NotTo(HaveOccurred())
	token, err := kubetest.Token(t.Context(), admin, controlplane.System, "podlease-controller", nil)
	g.Expect(err).NotTo(HaveOccurred())
	config, err := controlplane.ControllerConfig("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3") // no Pod runs
	g.Expect(err).NotTo(HaveOccurred())
	controller, err := child.Start(exec.Command(string(sidecartest.BuildController(t)),
		"--config="+sidecartest.File(t, config), "--namespace="+controlplane.System,
		"--kubeconfig="+sidecartest.File(t, server.Kubeconfig("token: "+token)),
		"--webhook-listen="+address(0), "--health-listen="+address(1), "--metrics-listen="+address(2)))
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = controller.Kill() })

	ready, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address(1)+"/readyz", http.NoBody)
	g.Expect(err).NotTo(HaveOccurred())
	g.Eventually((&http.Client{Timeout: 10 * time.Second}).Do, 2*time.Minute, 200*time.Millisecond).WithArguments(ready).
		Should(HaveHTTPStatus(http.StatusOK), controller.Output)

	objects, err := client.New(server.AdminConfig(), client.Options{})
	g.Expect(err).NotTo(HaveOccurred())
	return objects
}
