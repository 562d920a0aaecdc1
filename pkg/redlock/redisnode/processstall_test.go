package redisnode_test

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// stallingConn delays one read or one write, as a CPU limit does to a whole process.
type stallingConn struct {
	*net.TCPConn
	read, write atomic.Int64 // the next delay
}

func (c *stallingConn) Read(p []byte) (int, error) {
	time.Sleep(time.Duration(c.read.Swap(0)))
	return c.TCPConn.Read(p)
}

func (c *stallingConn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(c.write.Swap(0)))
	return c.TCPConn.Write(p)
}

var _ = DescribeTable("a process that stalls keeps its reply and its connection", func(inRead bool) {
	const timeout = 500 * time.Millisecond
	conns := make(chan *stallingConn, 10)
	dial := func(ctx context.Context, network, endpoint string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, endpoint)
		if err != nil {
			return nil, err
		}
		c := &stallingConn{TCPConn: conn.(*net.TCPConn)}
		conns <- c
		return c, nil
	}
	node := open(redisnode.Config{Address: redistest.Start(GinkgoTB()).URL(), Dial: dial, NodeTimeout: timeout})
	ask(node, probe())
	conn := <-conns
	if inRead {
		conn.read.Store(int64(2 * timeout))
		ask(node, probe()) // ends the read that may be under way
	} else {
		conn.write.Store(int64(2 * timeout))
	}
	a := <-start(node, timeout, take("a"))
	Expect(a.err).NotTo(HaveOccurred())
	Expect(a.reply.Outcome).To(Equal(redlock.Taken))
	Expect(conns).To(BeEmpty())
},
	Entry("before it reads the reply", true),
	Entry("before it writes the request", false),
)
