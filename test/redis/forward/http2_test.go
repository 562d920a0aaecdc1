package forward_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// timedConn notes when it has last received bytes.
type timedConn struct {
	net.Conn
	heard *atomic.Pointer[time.Time]
}

func (c timedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.heard.Store(new(time.Now()))
	return n, err
}

var _ = Describe("A call over HTTP/2", func() {
	It("finishes in a planned end without exec, although the app has sent a window update", func() {
		workload.SidecarArgs = append(workload.SidecarArgs,
			"--stop-budget=1s", "--grace-period=1m", "--on-retire=step-down")
		old, next := pair()
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		app := &http.Server{Protocols: &protocols, ReadHeaderTimeout: time.Minute}
		app.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if size, _ := io.Copy(io.Discard, r.Body); size > 0 { // the server confirms a large body
				time.Sleep(2 * time.Second) // twice as long as an idle connection lasts
			}
			_, _ = io.WriteString(w, "answer")
		})
		listener, err := net.Listen("tcp", old.Addr(workload.Port.App))
		Expect(err).NotTo(HaveOccurred())
		go func() { _ = app.Serve(listener) }()
		DeferCleanup(app.Close)

		var heard atomic.Pointer[time.Time]
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return timedConn{conn, &heard}, err
		}
		client := &http.Client{Transport: &http.Transport{Protocols: &protocols, DialContext: dial}, Timeout: time.Minute}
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

		// The forwarder takes an update that comes after 100 ms for the answer, so only a prompt one starts the end.
		Eventually(func() bool {
			began, retired := time.Now(), make(chan bool, 1)
			time.AfterFunc(500*time.Millisecond, func() {
				defer GinkgoRecover()
				defer close(retired)
				if delay := heard.Load().Sub(began); delay > 0 && delay < 100*time.Millisecond {
					old.Post("/v1/retire")
					retired <- true
				}
			})
			Expect(call(5000)).To(BeEquivalentTo("answer"))
			return <-retired
		}).WithTimeout(3 * time.Minute).Should(BeTrue())
		Eventually(old.Forwarder.Output).Should(ContainSubstring("stopping app"))
	})
})
