package e2e_test

import (
	"context"
	"net"
	"net/url"
	"strings"

	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("Redis nodes that each have their own user, password and CA", ownCluster, func() {
	It("all hold the lock of an injected Pod", func(ctx context.Context) {
		cluster.skipUnlessOwn()
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(uninstall)
		api, err := url.Parse(admin.Host)
		Expect(err).NotTo(HaveOccurred())
		host := api.Hostname() // the Pods reach this machine there

		var servers []*redistest.Server
		var nodes []string
		secret := []string{"--namespace", system, "create", "secret", "generic", "managed"}
		for _, user := range []string{"ann", "bob", "cy"} {
			ca := redistest.NewCA(GinkgoTB())
			ca.IPs = []net.IP{net.ParseIP(host)}
			server := redistest.Start(GinkgoTB(), redistest.WithTLS(ca), redistest.WithPassword("admin"),
				redistest.WithUser(user, user+"-secret", redistest.MinimalRights), redistest.WithConfig("bind 127.0.0.1 "+host))
			_, port, _ := strings.Cut(server.Addr(), ":")
			servers, nodes = append(servers, server), append(nodes, "valkeys://"+net.JoinHostPort(host, port))
			key := host + "_" + port
			secret = append(secret, "--from-literal="+key+".username="+user,
				"--from-literal="+key+".password=\ufeff"+user+"-secret\r\n\r\n", "--from-file="+key+".ca.crt="+ca.File)
		}
		kubectl(ctx, "create", "namespace", system)
		kubectl(ctx, secret...)
		helm(ctx, installArgs("quorums.default.secretName=managed", "quorums.default.namespaces={managed}",
			"quorums.default.nodes={"+strings.Join(nodes, ",")+"}")...)

		w := workload{"managed", "ledger"}
		newNamespace(ctx, "managed")
		w.waitAdmitted(ctx)
		w.deploy(ctx, 1, "inject", "true")
		for _, server := range servers {
			Eventually(func() int64 { return server.Client().Exists(ctx, "podlease:managed/ledger").Val() }).
				WithContext(ctx).WithTimeout(timeout).Should(BeEquivalentTo(1), server.Addr())
		}
	}, SpecTimeout(3*timeout))
})
