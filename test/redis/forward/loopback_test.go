package forward_test

import (
	"fmt"
	"io"
	"net"

	"github.com/podlease/podlease/internal/testkit/forwardtest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("a port in --via-loopback", func() {
	// seenBy returns the two ends of a client's connection, as an app that listens on host sees them.
	seenBy := func(host string) (string, error) {
		forwardtest.Serve(GinkgoTB(), net.JoinHostPort(host, fmt.Sprint(workload.Port.App)), func(conn *net.TCPConn) {
			defer conn.Close()
			fmt.Fprint(conn, conn.RemoteAddr().(*net.TCPAddr).IP, " to ", conn.LocalAddr().(*net.TCPAddr).IP)
		})
		ends, err := io.ReadAll(connect(workload.Start(thirdIP, "active")))
		return string(ends), err
	}
	BeforeEach(func() { workload.Env = []string{"PODLEASE_VIA_LOOPBACK=http"} })

	It("shows an app on all addresses the Pod as its client, and another address as its own", func() {
		Expect(seenBy("0.0.0.0")).To(Equal(thirdIP + " to 127.0.0.2"))
	})

	It("still reaches an app that listens only on the Pod's address", func() {
		Expect(seenBy(thirdIP)).To(HaveSuffix(" to " + thirdIP))
	})

	It("brings no client to an app that listens only on loopback", func() {
		workload.ForwarderArgs = []string{"--max-wait=1s"}
		ends, err := seenBy("127.0.0.1")
		Expect(ends).To(BeEmpty())
		Expect(err).To(HaveOccurred())
	})
})
