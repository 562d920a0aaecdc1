package sidecar_test

import (
	"net/http"
	"os"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A sidecar's log", func() {
	var reader, writer *os.File
	BeforeEach(func() {
		var err error
		reader, writer, err = os.Pipe()
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(func() { reader.Close(); writer.Close() })
	})

	// start returns an active sidecar that has had errors to log: its node was down at first.
	start := func(ctx SpecContext) (active, standby *sidecartest.Sidecar) {
		servers := nodes(1)
		servers[0].Kill()
		active = program.Start(GinkgoTB(), sidecartest.Options{
			Name: "active", Lock: "orders", Redis: redistest.URLs(servers), Stderr: writer,
		})
		expectStandby(ctx, active, "no quorum")
		servers[0].Restart(true)
		behaviour.ExpectActive(ctx, active)
		return active, sidecar("standby", servers)
	}

	It("delays neither a hand-over nor the exit when it is a full pipe", func(ctx SpecContext) {
		Eventually(func() (int, error) {
			err := writer.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
			n, _ := writer.Write(make([]byte, 1<<20))
			return n, err
		}).Should(BeZero())
		active, standby := start(ctx)
		post(ctx, active, "/v1/step-down", http.StatusAccepted)
		behaviour.ExpectActive(ctx, standby)
		active.Terminate()
		Expect(active.ExitCode(ctx)).To(BeZero())
	}, SpecTimeout(behaviour.Timeout))

	It("loses lines, and counts them, when it is a closed pipe", func(ctx SpecContext) {
		Expect(reader.Close()).To(Succeed())
		active, _ := start(ctx)
		Expect(metric(ctx, active, "podlease_log_lines_dropped_total")).To(BeNumerically(">", 0))
	}, SpecTimeout(behaviour.Timeout))
})
