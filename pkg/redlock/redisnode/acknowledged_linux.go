package redisnode

import (
	"net"

	"golang.org/x/sys/unix"
)

// seesAcknowledgements says that acknowledged works on this system.
const seesAcknowledgements = true

// acknowledged reports whether the peer's TCP has confirmed each byte that was written. It returns
// false if the system cannot tell.
func acknowledged(conn net.Conn) bool {
	raw := rawConn(conn)
	if raw == nil {
		return false
	}
	confirmed := false
	_ = raw.Control(func(fd uintptr) {
		waiting, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		confirmed = err == nil && waiting == 0
	})
	return confirmed
}
