// Package accept has the loop of a server in a test.
package accept

import (
	"errors"
	"fmt"
	"net"
)

// Each calls handle for one connection after the other, until the listener is closed. It panics at any
// other error, such as too many open files: a goroutine cannot end its test, and the clients of a
// silent server would only time out.
func Each(listener net.Listener, handle func(net.Conn)) {
	for {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			panic(fmt.Sprintf("a server of this test has failed: %v", err))
		}
		handle(conn)
	}
}
