//go:build !linux

package redisnode

import "net"

const seesAcknowledgements = false

func acknowledged(net.Conn) bool { return false }
