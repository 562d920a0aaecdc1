package relay

import (
	"bytes"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/forwarder/routing"
)

// The size of a stream's last read decides how the relay moves the next bytes:
//
//   - Below smallRead, it reads and writes them, and keeps what it cannot send.
//   - From pipeRead on, it moves them through a pipe, if one is unused and memory is not scarce.
//   - Otherwise it peeks, writes, and discards what it has sent. So it needs no memory for the rest.
const (
	smallRead = 2 << 10
	pipeRead  = 16 << 10
	largeRead = 256 << 10
)

// stream is one of the two sockets of a connection.
type stream struct {
	socket
	account
	readable, writable bool
	endOrUrgent        bool   // an end or urgent data follows, so a short read does not mean "no more"
	lastRead           int    // in bytes
	complete           bool   // the FIN has arrived, so a later error does not cut the stream
	ended              bool   // all bytes were read
	shut               bool   // the relay has sent its FIN
	broken             bool   // reset or timed out; bytes that arrived before can still be read
	kept               []byte // read from this socket, and not sent yet
	pipe               *pipe  // like kept, but in a pipe; nil if empty
}

// note keeps what epoll reports, because it reports each change only once.
func (s *stream) note(events uint32) {
	s.endOrUrgent = s.endOrUrgent || events&(unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR|unix.EPOLLPRI) != 0
	s.readable = s.readable || s.endOrUrgent || events&unix.EPOLLIN != 0
	s.writable = s.writable || events&unix.EPOLLOUT != 0
	if events&unix.EPOLLERR != 0 && !s.broken {
		s.noteError()
	}
	// A reset sets EPOLLRDHUP too, but together with EPOLLHUP.
	gotFIN := events&(unix.EPOLLRDHUP|unix.EPOLLHUP) == unix.EPOLLRDHUP
	if gotFIN && !s.broken {
		s.complete = true
	}
}

// noteError marks the stream as broken. The relay may not have run between a FIN and the reset, so
// without the kernel's word it would take a complete stream for a cut one.
func (s *stream) noteError() {
	s.broken = true
	s.complete = s.complete || s.resetAfterFIN()
}

// aborted reports whether the stream broke before its end. A sender's kernel forgets a closed socket
// after a minute, and then answers a keep-alive probe with a reset. That is no abort.
func (s *stream) aborted() bool { return s.broken && !s.complete }

// hasBytes reports whether bytes of this stream wait in the relay.
func (s *stream) hasBytes() bool {
	if len(s.kept) > 0 || s.pipe != nil {
		return true
	}
	var first [1]byte
	return s.readable && !s.ended && len(s.read(first[:], unix.MSG_PEEK)) > 0
}

func (s *stream) read(p []byte, flags uintptr) []byte {
	n, errno := s.receive(p, flags)
	switch {
	case errno == unix.EAGAIN:
		s.readable = false
	case n == 0:
		s.ended = true
		s.broken = s.broken || errno != 0
		s.complete = s.complete || !s.broken
	default:
		s.readable = n == len(p) || s.endOrUrgent
	}
	return p[:n]
}

func (s *stream) write(p []byte, flags uintptr) int {
	if len(p) == 0 {
		return 0
	}
	n, errno := s.send(p, flags)
	s.writable = n == len(p)
	s.broken = errno != 0 && errno != unix.EAGAIN
	return n
}

// readLine reads a line of a greeting or a whole redirect, and no byte more. The result is short if
// the stream has ended.
func (s *stream) readLine(buffer []byte) (line string, done bool) {
	missing := func() int {
		if bytes.HasPrefix(s.kept, []byte(routing.RedirectPrefix)) {
			return routing.RedirectSize - len(s.kept)
		}
		return routing.GreetingSize - len(s.kept)
	}
	for s.readable && !s.ended && missing() > 0 {
		s.kept = append(s.kept, s.read(buffer[:missing()], 0)...)
	}
	if !s.ended && missing() > 0 {
		return "", false
	}
	line = string(s.kept)
	s.kept = nil
	return line, true
}

// canCopyTo reports whether copyTo has work that needs no further event.
func (s *stream) canCopyTo(to *stream) bool {
	canSend := to.writable && !to.broken
	mayHaveBytes := s.readable || len(s.kept) > 0 || s.pipe != nil
	return canSend && mayHaveBytes && !s.ended
}

// copyTo does a bounded amount of work, about turn bytes at most, and returns how many it has sent.
// It passes a half-close on, but never turns a reset into one.
func (s *stream) copyTo(to *stream, b *buffers, turn int) (sent int) {
	for i := 0; i < 4 && sent < turn && s.canCopyTo(to); i++ {
		sent += s.copyOnce(to, b, min(turn, largeRead))
	}
	if s.ended && !s.aborted() && !to.shut {
		to.shut = true
		if !to.broken {
			if err := unix.Shutdown(int(to.socket), unix.SHUT_WR); err != nil {
				to.noteError()
			}
		}
	}
	return sent
}

func (s *stream) copyOnce(to *stream, b *buffers, most int) int {
	data := s.kept
	switch {
	case len(data) > 0:
	case s.pipe != nil:
		return s.drainPipe(to, b)
	case s.lastRead >= pipeRead && most == largeRead && len(b.pipes) > 0:
		s.fillPipe(b)
		return 0
	case s.lastRead >= smallRead:
		return s.copyLarge(to, b.bytes[:most])
	default:
		data = s.read(b.bytes[:smallRead], 0)
		s.lastRead = len(data)
	}
	n := to.write(data, 0)
	s.kept = bytes.Clone(data[n:])
	return n
}

func (s *stream) copyLarge(to *stream, buffer []byte) int {
	data := s.read(buffer, unix.MSG_PEEK)
	n := to.write(data, unix.MSG_EOR) // or later writes would overfill a full buffer, see LimitSend
	s.lastRead = len(data)
	s.readable = s.readable || n < len(data)
	if n == 0 {
		return 0
	}
	discarded, _ := s.receive(data[:n], unix.MSG_TRUNC)
	if discarded != n { // abort the stream, because the next read would repeat bytes
		s.ended = true
		s.broken = true
		s.complete = false
	}
	return n
}

// delivered reports whether the other side has acknowledged all that the relay has sent. After the
// relay's FIN, the socket gets an event when that happens.
func (s *stream) delivered() bool {
	if s.shut {
		return s.finAcknowledged()
	}
	n, known := s.unconfirmed()
	return known && n == 0
}
