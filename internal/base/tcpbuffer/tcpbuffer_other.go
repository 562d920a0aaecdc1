//go:build !linux

package tcpbuffer

// Socket is a TCP socket. Only the demo listens on other systems, so their buffers stay as they are.
type Socket int

// Prepare does nothing.
func (Socket) Prepare() {}

// LimitReceive does nothing.
func (Socket) LimitReceive(int) {}

// LimitSend does nothing.
func (Socket) LimitSend(int) {}

// Held knows nothing.
func (Socket) Held() (received, sent int) { return 0, 0 }
