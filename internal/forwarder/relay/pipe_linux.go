package relay

import "golang.org/x/sys/unix"

// Pipes is how many pipes a relay has. They count towards a limit that all processes of a user
// share, so there is not one for each connection.
const Pipes = 8

// buffers is the memory that all streams share.
type buffers struct {
	bytes []byte
	pipes []*pipe // the unused ones
}

// pipe moves bytes between two sockets without copying them, see splice(2).
type pipe struct {
	out, in int
	length  int
}

// newBuffers ignores errors, because a stream without a pipe is only slower.
func newBuffers() *buffers {
	b := &buffers{bytes: make([]byte, largeRead)}
	for range Pipes {
		var ends [2]int
		if unix.Pipe2(ends[:], unix.O_CLOEXEC|unix.O_NONBLOCK) == nil {
			_, _ = unix.FcntlInt(uintptr(ends[0]), unix.F_SETPIPE_SZ, largeRead)
			b.pipes = append(b.pipes, &pipe{out: ends[0], in: ends[1]})
		}
	}
	return b
}

func splice(from, to, length int) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SPLICE,
		uintptr(from), 0, uintptr(to), 0, uintptr(length), unix.SPLICE_F_NONBLOCK)
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}

// fillPipe takes an unused pipe if the socket has bytes for it. A splice also stops at urgent data,
// so only a read can confirm the end of the stream.
func (s *stream) fillPipe(b *buffers) {
	last := len(b.pipes) - 1
	switch n, errno := splice(int(s.socket), b.pipes[last].in, largeRead); {
	case n > 0:
		s.pipe = b.pipes[last]
		b.pipes = b.pipes[:last]
		s.pipe.length = n
		s.lastRead = n
	case errno == unix.EAGAIN && !s.endOrUrgent:
		s.readable = false
	default:
		s.lastRead = 0 // so a plain read comes next
		if errno != 0 && errno != unix.EAGAIN {
			s.broken = true
		}
	}
}

// drainPipe goes on until the pipe is empty or the socket refuses. A short splice can swallow the
// socket's error, and a read would then take the reset for the end of the stream.
func (s *stream) drainPipe(to *stream, b *buffers) (sent int) {
	for s.pipe != nil {
		n, errno := splice(s.pipe.out, int(to.socket), s.pipe.length)
		if n == 0 {
			to.writable = false
			to.broken = errno != unix.EAGAIN
			break
		}
		sent += n
		s.pipe.length -= n
		if s.pipe.length == 0 {
			s.returnPipe(b)
		}
	}
	return sent
}

// returnPipe discards what is left in the stream's pipe. Another stream gets only an empty pipe.
func (s *stream) returnPipe(b *buffers) {
	p := s.pipe
	if p == nil {
		return
	}
	s.pipe = nil
	if p.length > 0 {
		n, _ := unix.Read(p.out, b.bytes)
		p.length -= n
	}
	if p.length == 0 {
		b.pipes = append(b.pipes, p)
	}
}
