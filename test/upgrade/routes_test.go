package upgrade_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
)

// activeSidecar starts a sidecar with a lock of its own.
func (v *version) activeSidecar(ctx context.Context, nodes []*redistest.Server) *sidecartest.Sidecar {
	sidecar := v.program(ctx, "podlease-sidecar").Start(GinkgoTB(), sidecartest.Options{
		Name: "holder", Lock: rand.Text(), Redis: redistest.URLs(nodes),
		Args: []string{"--ttl=30s", "--log-level=error"}, // the logs of dozens would hide the failure
	})
	behaviour.ExpectActive(ctx, sidecar)
	return sidecar
}

// route is a request to the read-only endpoints (GET), or to the control endpoints (POST).
type route struct{ method, path string }

var documentedQuery = regexp.MustCompile(`/v1/[a-z/-]+\?[a-z0-9=&]+[a-z0-9]`)

// routes tries all paths in the sidecar's code, and all queries in its manual. A sidecar replies
// with 405 to a wrong method only if it has the path.
func (v *version) routes(ctx context.Context, nodes []*redistest.Server) (found []route) {
	sidecar := v.activeSidecar(ctx, nodes)
	paths := append(constants(v.codeOf(ctx, "podlease-sidecar"), `^/[a-z0-9/-]*$`),
		documentedQuery.FindAllString(string(v.read(ctx, "docs/reference/sidecar.md")), -1)...)
	for _, path := range without(paths, nil) {
		for method, address := range addresses(sidecar) {
			if must(sidecar.Do(ctx, http.MethodOptions, address, path)).Status == http.StatusMethodNotAllowed {
				found = append(found, route{method, path})
			}
		}
	}
	return found
}

func addresses(s *sidecartest.Sidecar) map[string]string {
	return map[string]string{http.MethodGet: s.Addr, http.MethodPost: s.Control}
}

// replies describes the replies of an active sidecar. Each request gets a new sidecar, because it
// may change the state.
func (v *version) replies(ctx context.Context, nodes []*redistest.Server, routes []route) (facts []string) {
	for _, r := range routes {
		sidecar := v.activeSidecar(ctx, nodes)
		facts = append(facts, prefixed(r.method+" "+r.path+": ", r.reply(ctx, sidecar))...)
		sidecar.Crash()
	}
	return facts
}

// reply returns the status, the headers and the fields. It reads no stream, which would not end.
func (r route) reply(ctx context.Context, sidecar *sidecartest.Sidecar) []string {
	request := must(http.NewRequestWithContext(ctx, r.method, "http://"+addresses(sidecar)[r.method]+r.path, nil))
	response := must(sidecarclient.Direct().Do(request))
	defer response.Body.Close()
	contentType := response.Header.Get("Content-Type")
	facts := []string{fmt.Sprint("status ", response.StatusCode), "content type " + contentType}
	for name := range response.Header {
		if strings.HasPrefix(name, "Podlease-") {
			facts = append(facts, "header "+name)
		}
	}
	if contentType == "application/json" {
		facts = append(facts, fieldsOfText(must(io.ReadAll(response.Body)))...)
	}
	return facts
}

// controllerPaths reads the paths from the code, because the controller needs an API server to run.
func (v *version) controllerPaths(ctx context.Context) []string {
	return prefixed("controller: ", constants(v.codeOf(ctx, "podlease-controller"), `^/[a-z]+$`))
}

func routeBreaks(ctx context.Context, old, now *version) []string {
	nodes := redistest.Cluster(GinkgoTB(), 1)
	routes := old.routes(ctx, nodes)
	GinkgoWriter.Println(routes)
	return append(lost(old.replies(ctx, nodes, routes), now.replies(ctx, nodes, routes)),
		lost(old.controllerPaths(ctx), now.controllerPaths(ctx))...)
}
