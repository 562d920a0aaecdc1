package forward_test

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A call over HTTP/2", func() {
	It("finishes in a planned end without exec, although the app has sent a window update", func() {
		workload.SidecarArgs = append(workload.SidecarArgs,
			"--stop-budget=1s", "--grace-period=1m", "--on-retire=step-down")
		old, next := pair()
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		received := make(chan struct{})
		app := &http.Server{Protocols: &protocols, ReadHeaderTimeout: time.Minute}
		app.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if size, _ := io.Copy(io.Discard, r.Body); size > 0 { // the server confirms a large body
				close(received)
				time.Sleep(2 * time.Second) // twice as long as an idle connection lasts
			}
			_, _ = io.WriteString(w, "answer")
		})
		listener, err := net.Listen("tcp", old.Addr(workload.Port.App))
		Expect(err).NotTo(HaveOccurred())
		go func() { _ = app.Serve(listener) }()
		DeferCleanup(app.Close)

		client := &http.Client{Transport: &http.Transport{Protocols: &protocols}, Timeout: time.Minute}
		DeferCleanup(client.CloseIdleConnections)
		call := func(size int) ([]byte, error) {
			response, err := client.Post("http://"+next.Addr(workload.Port.Listen), "application/grpc",
				bytes.NewReader(make([]byte, size)))
			if err != nil {
				return nil, err
			}
			defer response.Body.Close()
			return io.ReadAll(response.Body)
		}
		Expect(call(0)).To(BeEquivalentTo("answer"))
		retired := make(chan struct{})
		go func() {
			defer GinkgoRecover()
			defer close(retired)
			<-received
			old.Post("/v1/retire")
		}()
		Expect(call(5000)).To(BeEquivalentTo("answer"))
		Eventually(retired).Should(BeClosed())
		Eventually(old.Forwarder.Output).Should(ContainSubstring("stopping app"))
	})
})
