package tool_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// listsPods starts a fake API server that lists Pods, each as namespace/name/lock/role, and returns
// the flag that makes podlease use it. The lock has a colon instead of its slash. For a real API
// server, see the folder cluster.
func listsPods(pods ...string) string {
	GinkgoHelper()
	var items []any
	for _, p := range pods {
		f := strings.Split(p, "/")
		items = append(items, map[string]any{"metadata": map[string]any{
			"namespace": f[0], "name": f[1],
			"annotations": map[string]string{"podlease.io/lock": strings.ReplaceAll(f[2], ":", "/")},
			"labels":      map[string]string{"podlease.io/role": f[3], "example.com/role": "active"},
		}})
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"items": items})
	}))
	DeferCleanup(server.Close)
	return "--kubeconfig=" + file(fmt.Sprintf(`{"apiVersion":"v1","kind":"Config","current-context":"c",
"contexts":[{"name":"c","context":{"cluster":"c"}}],"clusters":[{"name":"c","cluster":{"server":%q}}]}`, server.URL))
}

var _ = Describe("podlease status with --redis and a namespace", func() {
	It("lists the Pods of the candidates, and whether their labels match the lock", func(ctx SpecContext) {
		servers := redistest.Cluster(GinkgoTB(), 1)
		startHolder(ctx, "west/shop/orders-2", "shop/orders", servers)
		api := listsPods("shop/orders-1/shop:orders/standby", "shop/orders-2/shop:orders/standby",
			"shop/orders-3/shop:orders/active", "shop/cart-1/shop:cart/active")
		r := run(ctx, "status", redisFlag(servers...), api, "-n", "shop", "-o", "json", "shop/orders")
		Expect(r.code).To(BeZero(), r.stderr)
		pods := statusReport(r).Locks[0].Pods
		Expect(pods).To(HaveLen(3))
		for i, agrees := range []bool{true, false, false} {
			Expect(pods[i].Agrees).To(Equal(agrees), pods[i].Name)
		}
		Expect(run(ctx, "status", redisFlag(servers...), api, "-n", "shop", "shop/orders").stdout).
			To(ContainSubstring("shop/orders-1"))
	}, SpecTimeout(behaviour.Timeout))
})
