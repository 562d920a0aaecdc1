// Package podstatus_test runs the publisher and whole sidecars against a real API server. They have
// only the rights that the manifests in config grant.
package podstatus_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/internal/testkit/suite"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// timeout limits each wait. It is long, because the machine may be overloaded.
const timeout = 3 * time.Minute

var (
	server  *controlplane.Server
	program sidecartest.Program
	// admin is a client with all rights. Only the specs use it, in place of kubelets, controllers
	// and administrators.
	admin *kubernetes.Clientset
)

func TestPodStatus(t *testing.T) {
	controlplane.Need(t)
	suite.Run(t, "Publishing on the Pod", 2)
}

var _ = BeforeSuite(func(ctx SpecContext) {
	SetDefaultEventuallyTimeout(timeout)
	SetDefaultEventuallyPollingInterval(20 * time.Millisecond)
	program = sidecartest.Build(GinkgoTB())
	var err error
	server, err = controlplane.Start(ctx)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(server.Close)
	admin, err = server.Admin()
	Expect(err).NotTo(HaveOccurred())
	for _, file := range []string{"sidecar_role.yaml", "sidecar_leases_role.yaml"} {
		var role rbacv1.ClusterRole
		readManifest(&role, "config", "rbac", file)
		_, err = admin.RbacV1().ClusterRoles().Create(ctx, &role, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
	}
})

// readManifest reads a manifest of this repository.
func readManifest(into any, path ...string) {
	GinkgoHelper()
	raw, err := os.ReadFile(filepath.Join(append([]string{"..", "..", ".."}, path...)...))
	Expect(err).NotTo(HaveOccurred())
	Expect(yaml.UnmarshalStrict(raw, into)).To(Succeed())
}
