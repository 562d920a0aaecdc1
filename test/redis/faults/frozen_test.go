package faults_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/recorder"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// connect opens a connection to a candidate, and checks that it answers.
func connect(ctx context.Context, addr string) *recorder.Conn {
	GinkgoHelper()
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	Expect(err).NotTo(HaveOccurred())
	conn := recorder.NewConn(c)
	Expect(conn.Send(http.MethodGet, "/leader")).To(Succeed())
	receive(conn)
	return conn
}

// receive returns the status of the next answer.
func receive(conn *recorder.Conn) int {
	GinkgoHelper()
	Expect(conn.SetReadDeadline(time.Now().Add(behaviour.Timeout))).To(Succeed())
	answer, err := conn.Receive()
	Expect(err).NotTo(HaveOccurred())
	return answer.Status
}

// freezeHolder freezes the active candidate for two TTLs, and until another candidate is active
// with a greater token. Meanwhile it sends requests on three connections. It returns the answers to
// them, which are the first ones after the freeze.
func freezeHolder(ctx context.Context, setup *behaviour.Setup) (answers []int) {
	GinkgoHelper()
	holder := setup.Holder(ctx)
	s := setup.Sidecars[holder.Candidate]
	var conns []*recorder.Conn
	for range 3 {
		conn := connect(ctx, s.Addr)
		defer conn.Close()
		conns = append(conns, conn)
	}
	Expect(s.Freeze()).To(Succeed())
	end := boottime.Now() + 2*setup.TTL
	for _, conn := range conns {
		Expect(conn.Send(http.MethodGet, "/leader")).To(Succeed())
	}
	sleepUntil(ctx, end)
	_, err := setup.Recorder.Wait(ctx, func(r recorder.Run) bool {
		return r.Candidate != holder.Candidate && r.Token > holder.Token
	})
	Expect(err).NotTo(HaveOccurred())
	Expect(s.Thaw()).To(Succeed())
	for _, conn := range conns {
		answers = append(answers, receive(conn))
	}
	return answers
}

var _ = Describe("A holder that is frozen for two TTLs", func() {
	It("first answers 503 when it continues, and another candidate is active with a greater token", func(ctx SpecContext) {
		const locks = 4 // tested in parallel
		nodes := redistest.Cluster(GinkgoTB(), 3)
		var frozen, inactive, other atomic.Int64
		var running sync.WaitGroup
		for i := range locks {
			setup := &behaviour.Setup{
				Program: program, Nodes: nodes, Lock: fmt.Sprintf("lock-%d", i), TTL: time.Second,
				Every: 5 * time.Millisecond, Args: []string{"--node-timeout=100ms"},
			}
			setup.Start(3)
			running.Go(func() {
				defer GinkgoRecover()
				for frozen.Add(1) <= int64(*freezes) {
					for _, status := range freezeHolder(ctx, setup) {
						if status == http.StatusServiceUnavailable {
							inactive.Add(1)
						} else {
							other.Add(1)
						}
					}
				}
				setup.ExpectExclusion()
			})
		}
		running.Wait()
		reportFigure("frozen for two TTLs", fmt.Sprintf("%d times; first answers: %d × 503, %d × another status",
			*freezes, inactive.Load(), other.Load()))
		Expect(other.Load()).To(BeZero())
		Expect(inactive.Load()).To(BeEquivalentTo(3 * *freezes))
	}, SpecTimeout(time.Duration(*freezes)*4*time.Second+behaviour.Timeout))
})
