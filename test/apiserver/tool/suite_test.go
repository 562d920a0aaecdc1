// Package tool_test runs the commands of podlease that need only a kubeconfig, on a real API
// server. A pod has a fake sidecar, and a worker a real one.
package tool_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/internal/testkit/suite"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// timeout limits each spec. It is long, because the machine may be overloaded.
const timeout = time.Minute

var (
	server      *controlplane.Server
	adminToken  string
	admin       *kubernetes.Clientset
	tool        sidecartest.Program
	realSidecar sidecartest.Program
	address     string // of the front
)

func TestTool(t *testing.T) {
	controlplane.Need(t)
	suite.Run(t, "Tool in a cluster", 3)
}

var _ = BeforeSuite(func(ctx SpecContext) {
	tool = sidecartest.BuildTool(GinkgoTB())
	realSidecar = sidecartest.Build(GinkgoTB())
	var err error
	server, err = controlplane.Start(ctx)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(server.Close)
	adminToken, err = server.AdminToken(ctx)
	Expect(err).NotTo(HaveOccurred())
	admin, err = server.Admin()
	Expect(err).NotTo(HaveOccurred())
	transport, err := rest.TransportFor(rest.AnonymousClientConfig(server.AdminConfig()))
	Expect(err).NotTo(HaveOccurred())
	front := httptest.NewTLSServer(&httputil.ReverseProxy{
		Rewrite:        func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "https", Host: server.Addr()}) },
		Transport:      transport,
		ModifyResponse: connectToPod,
	})
	DeferCleanup(front.Close)
	address = front.URL
})

var podProxy = regexp.MustCompile(`/pods/[^/]+:(\d+)/proxy(/.*)$`)

// connectToPod does what the API server refuses: it connects to a Pod with a loopback address. The
// API server has authorized the request before that.
func connectToPod(r *http.Response) error {
	to := podProxy.FindStringSubmatch(r.Request.URL.Path)
	if to == nil || r.StatusCode != http.StatusBadRequest {
		return nil
	}
	reply, err := http.Get("http://127.0.0.1:" + to[1] + to[2])
	if err != nil { // the API server answers in the same way
		status, _ := json.Marshal(metav1.Status{
			TypeMeta: metav1.TypeMeta{Kind: "Status"}, Status: metav1.StatusFailure, Code: http.StatusServiceUnavailable,
			Reason: metav1.StatusReasonServiceUnavailable, Message: "error trying to reach service: " + err.Error(),
		})
		reply = &http.Response{StatusCode: http.StatusServiceUnavailable, Body: io.NopCloser(bytes.NewReader(status))}
	}
	r.Body.Close()
	r.StatusCode, r.Status, r.Body = reply.StatusCode, reply.Status, reply.Body
	r.Header.Del("Content-Length")
	return nil
}

// result is the exit code and the output of a command.
type result struct {
	code           int
	stdout, stderr string
}

// podlease runs the tool as an administrator whose context has the namespace default.
func podlease(ctx context.Context, args ...string) result {
	GinkgoHelper()
	return podleaseAs(ctx, adminToken, "default", args...)
}

// podleaseAs runs the tool with nothing but a kubeconfig that has the token and the namespace.
func podleaseAs(ctx context.Context, token, namespace string, args ...string) result {
	GinkgoHelper()
	code, stdout, stderr, err := tool.Run(ctx, []string{"KUBECONFIG=" + kubeconfig(token, namespace)}, args...)
	Expect(err).NotTo(HaveOccurred())
	return result{code, stdout, stderr}
}

func kubeconfig(token, namespace string) string {
	return sidecartest.File(GinkgoTB(), fmt.Sprintf(`{"apiVersion":"v1","kind":"Config","current-context":"c",
"contexts":[{"name":"c","context":{"cluster":"c","user":"u","namespace":%q}}],
"clusters":[{"name":"c","cluster":{"server":%q,"insecure-skip-tls-verify":true}}],
"users":[{"name":"u","user":{"token":%q}}]}`,
		namespace, address, token))
}
