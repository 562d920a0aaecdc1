package execcmd

import (
	"os"

	"golang.org/x/sys/unix"
)

// whyNoRestart names the standard stream that a second start of the command would find half used. It is
// empty for a service, which has no input, and writes only to its log. Call it before the first start.
func whyNoRestart() string {
	input := []unix.PollFd{{Fd: 0, Events: unix.POLLIN}}
	_, _ = unix.Poll(input, 0)                         // after an error, the input counts as open
	closedAndEmpty := input[0].Revents == unix.POLLHUP // as under cron
	in, hasData := dataStream(os.Stdin)
	isSocket := in != nil && in.Mode()&os.ModeSocket != 0 // some shells and Node.js make their pipes of sockets
	if (hasData || isSocket) && !closedAndEmpty {
		return "it may have read a part of its standard input"
	}

	output, hasData := dataStream(os.Stdout)
	if log, _ := dataStream(os.Stderr); hasData && !os.SameFile(output, log) {
		return "it may have written a part of its standard output"
	}
	return ""
}

// dataStream reports whether a stream is a file or a pipe.
func dataStream(stream *os.File) (os.FileInfo, bool) {
	info, err := stream.Stat()
	return info, err == nil && (info.Mode().IsRegular() || info.Mode()&os.ModeNamedPipe != 0)
}
