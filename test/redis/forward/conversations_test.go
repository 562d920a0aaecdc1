package forward_test

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/testkit/forwardtest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// The sides of a conversation.
const (
	clientSide = iota
	appSide
)

// longPause is longer than the time for which the forwarder keeps a failing connection.
const longPause = 5500 * time.Millisecond

// ending is what a side does after its last turn.
type ending int

const (
	closes     ending = iota
	halfCloses        // and reads the other side's answer
	resets            // when all its bytes are acknowledged
	// isForgotten sends a FIN and then a reset. A kernel does that when it has forgotten a closed
	// socket after a minute, and gets a keep-alive probe.
	isForgotten
	endings
)

// turn is one message.
type turn struct {
	Speaker, Size       int
	WritePause, Reading time.Duration // between two pieces
	Late                time.Duration // before the first read
}

// conversation has the same result on each direct connection. The last turn's speaker ends it.
type conversation struct {
	Seed   uint64
	Turns  []turn
	Ending ending
	Answer turn // after a half-close
}

func newConversation(seed uint64) conversation {
	random := rand.New(rand.NewPCG(seed, 0))
	pause := func() time.Duration { return time.Duration(random.IntN(3)*random.IntN(10)) * time.Millisecond }
	next := func(speaker int) turn {
		return turn{speaker, 1 + random.IntN(1<<(4+4*random.IntN(5))), pause(), pause(), 10 * pause()}
	}
	c := conversation{Seed: seed, Ending: ending(random.IntN(int(endings)))}
	turns, first := 1+random.IntN(4), random.IntN(2)
	if c.Ending == resets { // the forwarder drops a client that resets before it has reached the app
		turns++
	}
	for i := range turns {
		c.Turns = append(c.Turns, next((first+i)%2))
	}
	last := &c.Turns[turns-1]
	c.Answer = next(1 - last.Speaker)
	if c.Ending != resets && random.IntN(2) == 0 { // more than the reader's buffer, less than the forwarder's
		last.Size, last.Late = 60_000+random.IntN(100_000), longPause
	}
	return c
}

// heard is what one side has received.
type heard struct {
	Bytes int64
	Sum   uint32
	End   string
}

// party is one side of a conversation.
type party struct {
	conn   *net.TCPConn
	source *rand.ChaCha8
	heard
}

// pieces is the number of writes and reads of a turn.
const pieces = 8

func (p *party) speak(t turn) error {
	for left := t.Size; left > 0; time.Sleep(t.WritePause) {
		piece := make([]byte, min(left, 1+t.Size/pieces))
		_, _ = p.source.Read(piece)
		if _, err := p.conn.Write(piece); err != nil {
			return err
		}
		left -= len(piece)
	}
	return nil
}

func (p *party) listen(t turn) error {
	time.Sleep(t.Late)
	for left := t.Size; left > 0; time.Sleep(t.Reading) {
		piece := make([]byte, min(left, 1+t.Size/pieces))
		n, err := io.ReadFull(p.conn, piece)
		p.Bytes, p.Sum, left = p.Bytes+int64(n), crc32.Update(p.Sum, crc32.IEEETable, piece[:n]), left-n
		if err != nil {
			return err
		}
	}
	return nil
}

// hearEnd returns io.EOF after a clean end.
func (p *party) hearEnd() error { return p.listen(turn{Size: 1}) }

// abort sends a reset when the other side has acknowledged everything.
func (p *party) abort() error {
	raw, err := p.conn.SyscallConn()
	for left := 1; left > 0 && err == nil; time.Sleep(20 * time.Millisecond) {
		err = raw.Control(func(fd uintptr) { left, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
	}
	return errors.Join(err, p.conn.SetLinger(0))
}

func (p *party) play(c conversation, side int) error {
	defer p.conn.Close()
	for _, t := range c.Turns {
		act := p.listen
		if t.Speaker == side {
			act = p.speak
		}
		if err := act(t); err != nil {
			return err
		}
	}
	if c.Answer.Speaker == side {
		err := p.hearEnd()
		if c.Ending == halfCloses && errors.Is(err, io.EOF) {
			return p.speak(c.Answer)
		}
		return err
	}
	switch c.Ending {
	case halfCloses:
		return errors.Join(p.conn.CloseWrite(), p.listen(c.Answer), p.hearEnd())
	case isForgotten:
		return errors.Join(p.conn.CloseWrite(), p.abort())
	case resets:
		return p.abort()
	default:
		return nil
	}
}

func (p *party) run(c conversation, side int) heard {
	_ = p.conn.SetDeadline(time.Now().Add(time.Minute))
	p.source = rand.NewChaCha8([32]byte{byte(c.Seed), byte(side)})
	err := p.play(c, side)
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno // without the addresses
	}
	p.End = fmt.Sprint(err)
	return p.heard
}

// smallBuffer makes the bytes for a slow reader wait in the forwarder. It must precede the handshake.
func smallBuffer(_, _ string, raw syscall.RawConn) error {
	return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, 16_000) })
}

// waysToApp returns the addresses that lead to the active Pod's app through no, one and two forwarders.
func waysToApp(active, standby *forwardtest.Pod) [3]string {
	port := workload.Port
	return [...]string{active.Addr(port.App), active.Addr(port.Listen), standby.Addr(port.Listen)}
}

var _ = It("A random conversation is the same through one and two forwarders as without", func(ctx SpecContext) {
	active, standby := pair()
	ln, err := (&net.ListenConfig{Control: smallBuffer}).Listen(ctx, "tcp", active.Addr(workload.Port.App))
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(ln.Close)
	ways := waysToApp(active, standby)
	var results [64][len(ways)][2]heard
	var parties sync.WaitGroup
	for seed := range uint64(len(results)) {
		for way, address := range ways {
			client, err := (&net.Dialer{Control: smallBuffer}).DialContext(ctx, "tcp", address)
			Expect(err).NotTo(HaveOccurred())
			app, err := ln.Accept()
			Expect(err).NotTo(HaveOccurred())
			for side, conn := range []net.Conn{clientSide: client, appSide: app} {
				p := &party{conn: conn.(*net.TCPConn)}
				parties.Go(func() { results[seed][way][side] = p.run(newConversation(seed), side) })
			}
		}
	}
	parties.Wait()
	for seed, r := range results {
		Expect(r[1:]).To(HaveEach(r[0]), "%+v", newConversation(uint64(seed)))
	}
	expectMetric(active, "connections", "", 0)
	expectMetric(standby, "connections", "", 0)
}, NodeTimeout(2*time.Minute))

// Python's socketserver ends like this if it has not read the whole request. The forwarder often
// learns of the FIN and of the reset at once.
var _ = It("An answer ends cleanly if the app resets the connection right after its FIN", func() {
	active, standby := pair()
	active.Serve(func(conn *net.TCPConn) {
		_, _ = conn.Read(make([]byte, 1))
		_, _ = io.WriteString(conn, "answer")
		_ = conn.CloseWrite()
		_ = conn.Close() // the unread bytes cause the reset
	})
	for way, address := range waysToApp(active, standby) {
		for range 100 {
			conn := send(connectTo(address), "request")
			Expect(io.ReadAll(conn)).To(BeEquivalentTo("answer"), "through %d forwarders", way)
			Expect(conn.Close()).To(Succeed())
		}
	}
})
