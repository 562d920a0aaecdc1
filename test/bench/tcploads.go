package main

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/forwardtest"
)

// The first byte of a connection says what the app does after it has returned that byte.
const (
	modeEcho     = 'e'
	modeDownload = 'd'
	modeClose    = 'c'
)

const (
	messageSize = 128
	megabyte    = 1_000_000
)

// serveLoad is the app behind the proxies.
func serveLoad(conn *net.TCPConn) {
	defer conn.Close()
	buffer := make([]byte, messageSize)
	for {
		n, err := conn.Read(buffer)
		if err != nil {
			return
		}
		if _, err = conn.Write(buffer[:n]); err != nil || buffer[0] == modeClose {
			return
		}
		if buffer[0] == modeDownload {
			for data := make([]byte, megabyte); err == nil; {
				_, err = conn.Write(data)
			}
			return
		}
	}
}

// tcpLoad is one kind of traffic.
type tcpLoad struct {
	name, unit, work string
	isTime           bool // the value is the median time of a step, and not a rate
	clients          int
	mode             byte
	size             int // of a step's buffer
	step             func(conn *net.TCPConn, buffer []byte) error
}

func tcpLoads() []tcpLoad {
	return []tcpLoad{
		{"round trip", "µs", "trip", true, 1, modeEcho, messageSize, roundTrip},
		{"new connection", "µs", "connection", true, 1, modeEcho, 0, connectAgain},
		{"round trips of 64 clients", "1/s", "trip", false, 64, modeEcho, messageSize, roundTrip},
		{"download", "MB/s", "MB", false, 1, modeDownload, megabyte, fill},
		{"downloads of 8 clients", "MB/s", "MB", false, 8, modeDownload, megabyte, fill},
	}
}

// run runs the load for one turn, and returns its value and the number of steps.
func (l tcpLoad) run(address string) (value, steps float64, err error) {
	var clients sync.WaitGroup
	var count atomic.Int64
	start, times := time.Now(), make([]samples, l.clients)
	for i := range times {
		clients.Go(func() {
			l.client(address, start.Add(turnTime), &times[i])
			count.Add(int64(len(times[i].took)))
		})
	}
	clients.Wait()
	for _, t := range times {
		err = errors.Join(err, t.failure)
	}
	if steps = float64(count.Load()); l.isTime {
		return 1000 * ms(times[0].quantile(0.5)), steps, err
	}
	return steps / time.Since(start).Seconds(), steps, err
}

func (l tcpLoad) client(address string, end time.Time, times *samples) {
	conn, err := openLoad(address, l.mode)
	if err != nil {
		times.add(0, err)
		return
	}
	defer abort(conn)
	for buffer := make([]byte, l.size); err == nil && (len(times.took) == 0 || time.Now().Before(end)); {
		start := time.Now()
		err = l.step(conn, buffer)
		times.add(time.Since(start), err)
	}
}

func openLoad(address string, mode byte) (*net.TCPConn, error) {
	conn, err := forwardtest.Dial(address)
	if err != nil {
		return nil, err
	}
	if err := roundTrip(conn, []byte{mode}); err != nil {
		abort(conn)
		return nil, err
	}
	return conn, nil
}

// abort closes a connection with a reset, so that its port is free at once.
func abort(conn *net.TCPConn) { _, _ = conn.SetLinger(0), conn.Close() }

func fill(conn *net.TCPConn, buffer []byte) error {
	_, err := io.ReadFull(conn, buffer)
	return err
}

func roundTrip(conn *net.TCPConn, buffer []byte) error {
	if _, err := conn.Write(buffer); err != nil {
		return err
	}
	return fill(conn, buffer)
}

func connectAgain(conn *net.TCPConn, _ []byte) error { return oneRequest(conn.RemoteAddr().String()) }

// oneRequest connects, sends a byte, and reads the reply to its end.
func oneRequest(address string) error {
	conn, err := openLoad(address, modeClose)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = io.ReadAll(conn)
	return err
}

// timeRefusals measures how soon a client learns that the forwarder is at its limit.
func timeRefusals(address string) *samples {
	var times samples
	for range 100 {
		start := time.Now()
		if err := oneRequest(address); !errors.Is(err, syscall.ECONNRESET) {
			times.add(0, errors.Join(errors.New("the connection was not reset"), err))
			break
		}
		times.add(time.Since(start), nil)
	}
	return &times
}
