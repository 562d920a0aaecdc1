package signals

import (
	"strings"
	"syscall"
)

// OfServer returns the STOPSIGNAL of a well-known server's official image, or 0. process is the name of the
// server's process, which may end with a version.
func OfServer(process string) syscall.Signal {
	name := map[string]string{
		"nginx": "QUIT", "php-fpm": "QUIT", "postgres": "INT", "httpd": "WINCH", "apache": "WINCH", "haproxy": "USR1",
	}[strings.TrimRight(process, "0123456789.")]
	return table()[name]
}
