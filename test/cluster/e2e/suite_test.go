// Package e2e_test tests config/samples and the chart on a real cluster of three nodes. The Service
// of a workload must reach only the Pod that holds the lease. Run the tests with `make e2e` or
// `make e2e-full`.
package e2e_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	namespace = "podlease-sample"
	sample    = "../../../config/samples"
	// ttl and drift are the values of the sample, which uses the sidecar's defaults.
	ttl   = 10 * time.Second
	drift = ttl / 100
	// timeout limits each wait that has no other limit.
	timeout = 2 * time.Minute
)

var (
	// smoke marks the specs of `make e2e`.
	smoke = Label("smoke")
	// ownCluster marks the specs that disconnect, freeze or stop parts of the cluster.
	ownCluster = Label("own-cluster")
)

var (
	// client has the rights of an administrator. The code under test never uses it.
	client kubernetes.Interface
	// admin is the configuration of client.
	admin *rest.Config
)

func TestEndToEnd(t *testing.T) {
	if os.Getenv("PODLEASE_E2E") == "" {
		t.Skip("needs a cluster: run it with make e2e")
	}
	RegisterFailHandler(Fail)
	suite, reporter := GinkgoConfiguration()
	suite.Timeout = 150 * time.Minute
	plannedSpecs = PreviewSpecs("end to end", suite, reporter).SpecReports.WithState(types.SpecStatePassed)
	RunSpecs(t, "end to end", suite, reporter)
}

var _ = BeforeSuite(func(ctx context.Context) {
	admin, client = connect(os.Getenv("KUBECONFIG"))
	kubectl(ctx, "apply", "-k", sample)
	DeferCleanup(func(ctx context.Context) {
		if !cluster.isOwn() {
			kubectl(ctx, "delete", "-k", sample, "--wait=false")
		}
	})
}, NodeTimeout(timeout))

// connect returns a client with the rights of a kubeconfig, and its configuration.
func connect(kubeconfig string) (*rest.Config, kubernetes.Interface) {
	GinkgoHelper()
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	Expect(err).NotTo(HaveOccurred())
	config.QPS, config.Burst = -1, 0
	c, err := kubernetes.NewForConfig(config)
	Expect(err).NotTo(HaveOccurred())
	return config, c
}
