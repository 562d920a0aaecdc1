package exec_test

import (
	"fmt"
	"slices"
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
	for round, sizes := 0, []int{2, 3, 3}; len(sizes) > 0; round++ {
		hosts := sizes[0]
		began := time.Now()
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
		// With --wait=0s, a host gives up after 3 s. So a stalled round can lack a winner without any tie.
		if stalled := time.Since(began) >= 3*time.Second; stalled && !slices.Contains(codes, 0) {
			Expect(codes).To(HaveEach(75), "%s", strings.Join(logs, "\n"))
			continue
		}
		sizes = sizes[1:]
		Expect(codes).To(And(ContainElement(0), HaveEach(BeElementOf(0, 75))), "%s", strings.Join(logs, "\n"))
	}
}, SpecTimeout(behaviour.Timeout))
