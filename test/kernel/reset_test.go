package kernel_test

import (
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// The guest has one processor. A quiet and a busy forwarder wait for events in different ways.
func TestAForwarderUnderACPULimitResetsItsConnectionsInTime(t *testing.T) {
	for name, pause := range map[string]time.Duration{"quiet": 200 * time.Millisecond, "busy": time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			echo := func(conn *net.TCPConn) { _, _ = io.Copy(conn, conn) }
			holder := startServer(t, echo, "")
			next := startServer(t, echo, "")
			write(holder.forwarder.cgroup+"/cpu.max", fmt.Sprint(50*100))

			var trips atomic.Int32
			var ended atomic.Bool
			conn := holder.connect()
			go func() {
				defer ended.Store(true)
				for message := []byte{1}; ; time.Sleep(pause) {
					_, _ = conn.Write(message)
					if _, err := conn.Read(message); err != nil {
						return
					}
					trips.Add(1)
				}
			}()
			time.Sleep(12 * time.Second) // only the sidecar's orders keep a connection for more than a TTL
			if ended.Load() || trips.Load() == 0 {
				t.Fatalf("the connection has ended early, or has only %d round trips", trips.Load())
			}

			check(holder.sidecar.Signal(syscall.SIGSTOP))
			eventually(t, "the next Pod is active", func() bool { return next.leadership().Active })
			if !ended.Load() {
				t.Error("the old app still has its connection")
			}
		})
	}
}
