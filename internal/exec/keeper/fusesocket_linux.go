package keeper

import (
	"cmp"
	"errors"
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/base/boottime"
)

const (
	// shortestFuse is when TCP first looks at its timeout.
	shortestFuse = time.Second
	// longestFuse is less than TCP's retries last. Their end would kill the command too early.
	longestFuse = 2 * time.Minute
	// tcpRounding covers TCP's clock, which counts whole milliseconds.
	tcpRounding = 2 * time.Millisecond

	mostHops    = 255
	mostRetries = 127
	// mostMoves keeps a socket below mostRetries, because each move of its time may cost a retry.
	mostMoves = 100
)

// fuseSocket sends SIGKILL to a process group at a time, unless it is closed before.
//
// No timer of Linux signals another process. But a socket with O_ASYNC signals its owner when its
// connection fails, see fcntl(2). This one connects to itself, and drops each packet that it gets,
// because IP_MINTTL asks for more hops than any has left. So it fails after TCP_USER_TIMEOUT.
type fuseSocket struct {
	fd int
	at time.Duration
	// stall is how long its set-up took. The timeout counts from connect, so the signal may be that late.
	stall time.Duration
	began time.Duration // just before connect
	moves int
}

// postpone moves the signal to a later time, unless that needs a new socket. TCP reads its timeout again
// when the former one ends.
func (s *fuseSocket) postpone(at time.Duration) (done bool) {
	wait := at - s.began + tcpRounding
	if at < s.at || s.stall > fuseStep || s.moves == mostMoves || wait > longestFuse {
		return false
	}
	if err := unix.SetsockoptInt(s.fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(wait.Milliseconds())); err != nil {
		return false
	}
	s.at = at
	s.moves++
	return true
}

// connector is unix.Connect, or a test's stand-in for a kernel that differs.
type connector func(fd int, to unix.Sockaddr) error

func newFuseSocket(group int, at time.Duration, connect connector) (*fuseSocket, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open a socket: %w", err)
	}
	s := &fuseSocket{fd: fd, at: at}
	err = s.connectInVain(connect)
	if err == nil { // not earlier: a refused connection would kill the command at once
		err = s.aimAt(group)
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return s, nil
}

// connectInVain makes the socket wait until its time. Any earlier event would kill a command that
// holds the lease.
func (s *fuseSocket) connectInVain(connect connector) error {
	type option struct{ level, name, value int }
	options := []option{
		{unix.IPPROTO_IP, unix.IP_TTL, 1},
		{unix.IPPROTO_IP, unix.IP_MINTTL, mostHops},
		{unix.IPPROTO_TCP, unix.TCP_SYNCNT, mostRetries},
		{unix.SOL_SOCKET, unix.SO_REUSEADDR, 1}, // the command may want this port
	}
	for _, o := range options {
		if err := unix.SetsockoptInt(s.fd, o.level, o.name, o.value); err != nil {
			return fmt.Errorf("set an option of a socket: %w", err)
		}
	}
	bindErr := unix.Bind(s.fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
	own, nameErr := unix.Getsockname(s.fd)
	if err := cmp.Or(bindErr, nameErr); err != nil {
		return fmt.Errorf("bind a socket to 127.0.0.1: %w", err)
	}

	s.began = boottime.Now()
	wait := max(s.at-s.began, 0) + tcpRounding // 0 would turn the timeout off
	if wait > longestFuse {
		return fmt.Errorf("the permit lasts more than %s", longestFuse)
	}
	timeout := option{unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(wait.Milliseconds())}
	if err := unix.SetsockoptInt(s.fd, timeout.level, timeout.name, timeout.value); err != nil {
		return fmt.Errorf("set the timeout of a socket: %w", err)
	}
	first := connect(s.fd, own)
	s.stall = boottime.Now() - s.began
	if waits := errors.Is(first, unix.EINPROGRESS) && errors.Is(connect(s.fd, own), unix.EALREADY); !waits {
		return errors.New("a connection on loopback does not wait")
	}

	// A sandbox may ignore an option, and a machine's BPF program may change one during connect.
	for _, o := range append(options, timeout) {
		if value, err := unix.GetsockoptInt(s.fd, o.level, o.name); err != nil || value != o.value {
			return errors.New("the kernel ignores or changes the options of a socket")
		}
	}
	return nil
}

// aimAt stops at the first error. Otherwise the group could get SIGIO, or the wrong group SIGKILL.
func (s *fuseSocket) aimAt(group int) error {
	for _, call := range [...]struct{ command, argument int }{
		{unix.F_SETOWN, -group}, {unix.F_SETSIG, int(unix.SIGKILL)}, {unix.F_SETFL, unix.O_ASYNC | unix.O_NONBLOCK},
	} {
		if _, err := unix.FcntlInt(uintptr(s.fd), call.command, call.argument); err != nil {
			return fmt.Errorf("let a socket send a signal: %w", err)
		}
	}
	return nil
}

// ended reports whether the connection waits no longer, so that the socket has sent its signal. Only
// the first such answer has the reason, which is 0 if the connection has succeeded.
func (s *fuseSocket) ended() (reason syscall.Errno, ended bool) {
	info, err := unix.GetsockoptTCPInfo(s.fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil || info.State == unix.BPF_TCP_SYN_SENT {
		return 0, false
	}
	errno, _ := unix.GetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_ERROR)
	return syscall.Errno(errno), true
}

// silence makes sure that the socket sends no signal from now on.
func (s *fuseSocket) silence() { _, _ = unix.FcntlInt(uintptr(s.fd), unix.F_SETFL, unix.O_NONBLOCK) }

func (s *fuseSocket) close() { _ = unix.Close(s.fd) }
