package kernel_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/base/connlimit"
	"github.com/podlease/podlease/internal/controller/webhook"
	"github.com/podlease/podlease/internal/forwarder/spec"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

func TestTheLargestMetricsReachADistantScraper(t *testing.T) {
	p := newPod(t, annotations.Forward, "http")
	var ports []string
	for i := 1; i < spec.MaxPorts; i++ {
		ports = append(ports, fmt.Sprintf("--port=a-long-name-%03d:%d:%d:%d", i, 2000+i, 3000+i, 4000+i))
	}
	p.start(podview.ForwarderName, ports...)
	p.startSidecar()
	hasPorts := func(page []byte) bool { return bytes.Contains(page, []byte("a-long-name-015")) }
	eventually(t, "the forwarder reports", func() bool { return hasPorts(p.get("/metrics")) })

	p.delay(100 * time.Millisecond)
	start := time.Now()
	page := p.get("/metrics")
	t.Logf("%d bytes in %v", len(page), time.Since(start))
	if !hasPorts(page) {
		t.Error("the scrape has failed")
	}
}

// The controller needs an API server, so this test joins its listener and its limits itself.
func TestTheLargestReviewArrivesFromADistantAPIServer(t *testing.T) {
	n := newNetwork()
	n.delay(50 * time.Millisecond)
	echo := func(w http.ResponseWriter, r *http.Request) { _, _ = io.CopyN(w, r.Body, 1<<20) }
	server := &httptest.Server{
		Config: &http.Server{Handler: webhook.Limited(http.HandlerFunc(echo)), ConnContext: connlimit.Context},
	}
	n.inside(func() { server.Listener = connlimit.New(must(connlimit.Listen(t.Context(), n.address(9443))), 400) })
	server.StartTLS()
	defer server.Close()
	client := server.Client()
	client.Transport.(*http.Transport).TLSClientConfig.ServerName = "127.0.0.1" // as in the certificate

	review := `{"a":"` + strings.Repeat("x", 3<<20-8) + `"}`
	reply, err := client.Post(server.URL, "application/json", strings.NewReader(review))
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(reply.Body); len(body) != 1<<20 {
		t.Errorf("the reply has %d bytes, want 1 MiB: %v: %.100s", len(body), err, body)
	}
}
