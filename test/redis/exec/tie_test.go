package exec_test

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("Of several hosts that start podlease exec --wait=0s at once, one runs the command", func(ctx SpecContext) {
	redis := nodes(3)
	lists := make([][]string, len(redis)) // each host has another node nearby, so they split the votes
	for host := range lists {
		for i, node := range redis {
			l := link.Start(GinkgoTB(), node.Addr())
			if i != host {
				l.Slow(20*time.Millisecond, 0)
			}
			lists[host] = append(lists[host], l.Addr())
		}
	}
	for round, hosts := range []int{2, 3, 3} {
		codes := make([]int, hosts)
		logs := make([]string, hosts)
		var all sync.WaitGroup
		for host := range codes {
			all.Go(func() {
				defer GinkgoRecover()
				codes[host], _, logs[host] = run(ctx, sidecartest.WithDefaultLease(
					fmt.Sprint("--lock=job-", round), fmt.Sprint("--identity=host-", host), "--wait=0s",
					"--redis="+strings.Join(lists[host], ","), "--quarantine=0s", "--log-level=debug",
				), "true")
			})
		}
		all.Wait()
		Expect(codes).To(And(ContainElement(0), HaveEach(BeElementOf(0, 75))), "%s", strings.Join(logs, "\n"))
	}
}, SpecTimeout(behaviour.Timeout))
