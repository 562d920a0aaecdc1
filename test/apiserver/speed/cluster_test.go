package speed_test

import (
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/gomega"
)

// timeout limits each wait. It is long, because the machine may be overloaded.
const timeout = 2 * time.Minute

// ownNetwork gives loopback the addresses of all Pods, because the API server connects to no Pod at
// 127.0.0.1. It also needs a default route to start.
func ownNetwork(b *testing.B) {
	if links, err := net.Interfaces(); err != nil || len(links) != 1 || links[0].Flags&net.FlagUp != 0 {
		need.Skip(b, "the benchmark needs a new network namespace: run make speed")
	}
	for _, args := range []string{"link set lo up", "address add 10.1.0.1/16 dev lo", "route add default dev lo"} {
		out, err := exec.CommandContext(b.Context(), "ip", strings.Fields(args)...).CombinedOutput()
		NewWithT(b).Expect(err).NotTo(HaveOccurred(), string(out))
	}
}

// cluster is a real API server with the real controller, workloads, and stand-ins for their sidecars.
type cluster struct {
	server     *controlplane.Server
	admin      *kubernetes.Clientset
	objects    client.Client
	kubeconfig string

	controller  *child.Process
	webhookPort int

	workloads []workload
	manifest  string // a file with the objects of all workloads
	sidecars  *sidecars
}

func newCluster(b *testing.B, controller string, locks int) *cluster {
	c := &cluster{workloads: newWorkloads(locks)}
	var err error
	c.server, err = controlplane.Start(b.Context())
	must(b, err)
	b.Cleanup(func() { _ = c.server.Close() })
	c.admin, err = c.server.Admin()
	must(b, err)
	c.objects, err = client.New(c.server.AdminConfig(), client.Options{})
	must(b, err)
	token, err := c.server.AdminToken(b.Context())
	must(b, err)
	c.kubeconfig = sidecartest.File(b, c.server.Kubeconfig("token: "+token))
	c.webhookPort, err = child.FreePort()
	must(b, err)

	c.createWorkloads(b) // before the webhooks, which would take longer
	must(b, c.server.Install(b.Context(), c.webhookPort))
	c.startController(b, controller)
	pods := c.makePods(b)

	// The reconcilers would change Pods without kubelets, and add their own requests. So the measured
	// controller is a replica that does not lead, and one binding replaces their Roles.
	must(b, c.controller.Kill())
	c.takeOverFromController(b)
	must(b, c.server.StorePods(b.Context(), pods))
	c.startController(b, controller)
	c.sidecars = startSidecars(b, c, pods)
	return c
}

func (c *cluster) startController(b *testing.B, program string) {
	config, err := controlplane.ControllerConfig(redisNodes...)
	must(b, err)
	token, err := kubetest.Token(b.Context(), c.admin, controlplane.System, "podlease-controller", nil)
	must(b, err)
	const health = "127.0.0.1:8081"
	cmd := exec.CommandContext(b.Context(), program, "--namespace="+controlplane.System,
		"--config="+sidecartest.File(b, config), "--kubeconfig="+sidecartest.File(b, c.server.Kubeconfig("token: "+token)),
		fmt.Sprintf("--webhook-listen=127.0.0.1:%d", c.webhookPort), "--health-listen="+health,
		"--metrics-listen=127.0.0.1:8080")
	cmd.Env = []string{"GOMEMLIMIT=64MiB"} // as in the chart
	process, err := child.Start(cmd)
	must(b, err)
	b.Cleanup(func() { _ = process.Kill() })
	c.controller = process
	NewWithT(b).Eventually(http.Get, timeout, 100*time.Millisecond).WithArguments("http://"+health+"/readyz").
		Should(HaveHTTPStatus(http.StatusOK), process.Output)
}

func (c *cluster) takeOverFromController(b *testing.B) {
	lease := &coordinationv1.Lease{ObjectMeta: in(controlplane.System, "podlease-controller")}
	must(b, client.IgnoreNotFound(c.objects.Delete(b.Context(), lease)))
	lease.Spec = coordinationv1.LeaseSpec{HolderIdentity: new("benchmark"), LeaseDurationSeconds: new(int32(86400))}
	must(b, c.objects.Create(b.Context(), lease))
	must(b, c.objects.Create(b.Context(), &rbacv1.ClusterRole{
		ObjectMeta: in("", "sidecars"),
		Rules: []rbacv1.PolicyRule{
			{APIGroups: []string{""}, Resources: []string{"pods/status"}, Verbs: []string{"patch"}},
		},
	}))
	must(b, c.objects.Create(b.Context(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: in("", "sidecars"), RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "sidecars"},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.GroupKind, Name: "system:serviceaccounts"}},
	}))
}

// requests returns how many requests the API server has answered, without watches and elections.
func (c *cluster) requests(b *testing.B) (sum float64) {
	text, err := c.admin.RESTClient().Get().AbsPath("/metrics").DoRaw(b.Context())
	must(b, err)
	for line := range strings.Lines(string(text)) {
		background := strings.Contains(line, `verb="WATCH"`) || strings.Contains(line, `resource="leases"`) ||
			strings.Contains(line, `,resource=""`)
		if strings.HasPrefix(line, "apiserver_request_total{") && !background {
			count, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " "):]), 64)
			must(b, err)
			sum += count
		}
	}
	return sum
}

// undoOrders ends a pause or a step-down of the first workload.
func (c *cluster) undoOrders(b *testing.B) {
	if !c.sidecars.hasOrders() {
		return
	}
	w := c.workloads[0]
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:null,%q:null}}}`, annotations.Paused, annotations.StepDown)
	for n := range w.replicas {
		pod := &corev1.Pod{ObjectMeta: in(w.namespace, w.podName(n))}
		must(b, c.objects.Patch(b.Context(), pod, client.RawPatch(types.MergePatchType, patch)))
	}
	record := &corev1.ConfigMap{ObjectMeta: in(w.namespace, pauses.ConfigMap)}
	must(b, client.IgnoreNotFound(c.objects.Delete(b.Context(), record)))
	NewWithT(b).Eventually(c.sidecars.hasOrders, timeout).Should(BeFalse())
}

func in(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}
