package operations_test

import (
	"context"
	"io"
	"time"

	"github.com/podlease/podlease/internal/testkit/netns"
)

// keepStreamOpen is a client of server-sent events: its request never ends, and it connects again after
// each reset. It keeps a graceful server from exiting, so the other clients show what that costs.
func keepStreamOpen(ctx context.Context, address string) (received int64) {
	for i := 0; sleep(ctx, time.Second); i++ {
		received += readStream(ctx, machines[i%len(machines)], address)
	}
	return received
}

func readStream(ctx context.Context, machine, address string) (received int64) {
	connecting, giveUp := context.WithTimeout(ctx, requestTime)
	defer giveUp()
	conn, err := netns.Dialer(netns.OfNode(machine), address)(connecting)
	if err != nil {
		return 0
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_, _ = io.WriteString(conn, "GET /stream HTTP/1.0\r\n\r\n") // after an error, the read fails too
	received, _ = io.Copy(io.Discard, conn)
	return received
}
