package keeper

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/base/boottime"
)

// fuseRig is a fuse with its log. It needs no CPU limit.
type fuseRig struct {
	fuse
	t     *testing.T
	boxed fuseBox
	log   strings.Builder
}

func newFuseRig(t *testing.T, killIn time.Duration, connect connector) *fuseRig {
	t.Helper()
	t.Parallel()
	r := &fuseRig{t: t}
	log := funcr.New(func(_, line string) { r.log.WriteString(line) }, funcr.Options{})
	r.boxed = fuseBox{connect: connect, log: log, room: fuseRoom()}
	r.fuse = r.boxed.newFuse(boottime.Now() + killIn)
	t.Cleanup(r.close)
	return r
}

// group is a process that the fuse knows.
type group struct {
	id    int
	ended chan time.Duration // gets the time of its end
}

func (r *fuseRig) startGroup() group {
	r.t.Helper()
	sleep := exec.CommandContext(r.t.Context(), "sleep", "600")
	sleep.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := sleep.Start(); err != nil {
		r.t.Fatal(err)
	}
	g := group{sleep.Process.Pid, make(chan time.Duration, 1)}
	go func() {
		_ = sleep.Wait()
		g.ended <- boottime.Now()
	}()
	r.add(g.id)
	return g
}

func (r *fuseRig) awaitEnd(g group) time.Duration {
	r.t.Helper()
	select {
	case at := <-g.ended:
		return at
	case <-time.After(45 * time.Second):
		r.t.Fatalf("the group still runs; the log: %s", &r.log)
		return 0
	}
}

func (r *fuseRig) expectSurvival(g group) {
	r.t.Helper()
	select {
	case <-g.ended:
		r.t.Errorf("the group was killed; the log: %s", &r.log)
	case <-time.After(2 * shortestFuse):
	}
}

func (r *fuseRig) expectLoggedOnce(text string) {
	r.t.Helper()
	if n := strings.Count(r.log.String(), text); n != 1 {
		r.t.Errorf("the log has %q %d times, want once: %s", text, n, &r.log)
	}
}

func TestTheFuseKillsEachGroupAtItsLastTime(t *testing.T) {
	for name, tt := range map[string]struct{ first, last time.Duration }{
		"extended": {4 * time.Second, 5 * time.Second}, "shortened": {90 * time.Second, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFuseRig(t, 100*time.Second, unix.Connect)
			var groups []group
			for range 5 * newSockets {
				groups = append(groups, r.startGroup())
			}
			r.set(boottime.Now() + tt.first)
			last := boottime.Now() + tt.last
			r.set(last)
			for _, g := range groups {
				at := r.awaitEnd(g)
				if at < last {
					t.Errorf("killed %s too early", last-at)
				}
				if !r.mayHaveCaused(at) || r.early {
					t.Errorf("the fuse does not know that it has blown on time: %+v", r.fuse)
				}
			}
			if r.mayHaveCaused(last - time.Second) {
				t.Error("the fuse claims an exit from before its time")
			}
			r.expectLoggedOnce("the fuse has blown")
		})
	}
}

func TestAClosedFuseKillsNothing(t *testing.T) {
	r := newFuseRig(t, time.Minute, unix.Connect)
	g := r.startGroup()
	r.set(boottime.Now() + shortestFuse)
	r.close()
	r.expectSurvival(g)
}

func TestAFullFuseSaysSoAndGivesTheSocketOfAnEmptyGroupToTheNextOne(t *testing.T) {
	r := newFuseRig(t, time.Minute, unix.Connect)
	r.boxed.room = 2
	first := r.startGroup()
	r.startGroup()
	third := r.startGroup()
	r.startGroup()
	if len(r.sockets) != 2 {
		t.Errorf("%d sockets, want 2", len(r.sockets))
	}
	r.expectLoggedOnce("too many process groups")
	_ = syscall.Kill(first.id, syscall.SIGKILL)
	r.awaitEnd(first)
	r.set(boottime.Now() + shortestFuse)
	r.add(third.id)
	r.awaitEnd(third)
}

func TestOnlyAFuseWithFewGroupsAndAllItsSocketsMissesNoGroup(t *testing.T) {
	r := newFuseRig(t, time.Minute, unix.Connect)
	expect := func(what string, want bool) {
		t.Helper()
		if got := r.mayMissGroup(); got != want {
			t.Errorf("%s: may miss a group: got %t, want %t", what, got, want)
		}
	}
	for range newSockets - 1 {
		r.startGroup()
	}
	expect("a fuse with few groups", false)
	r.set(boottime.Now() + 2*longestFuse)
	expect("a fuse that cannot be set", true)
	r.set(boottime.Now() + time.Minute)
	expect("a fuse that is set again", false)
	r.startGroup()
	expect("a fuse with many groups", true)
	r.close()
	expect("a fuse that is off", true)
}

func TestNoFuseFollowsOneThatHasBlownEarly(t *testing.T) {
	r := newFuseRig(t, time.Minute, unix.Connect)
	g, other := r.startGroup(), r.startGroup()
	_ = unix.Shutdown(r.sockets[g.id].fd, unix.SHUT_RDWR) // like ss -K, but without root
	r.awaitEnd(g)
	r.set(boottime.Now() + shortestFuse)
	if !r.mayHaveCaused(0) {
		t.Error("the fuse does not claim the exit")
	}
	r.expectLoggedOnce("too early")

	r.fuse = r.boxed.newFuse(boottime.Now() + shortestFuse)
	r.add(other.id)
	r.expectSurvival(other)
}

func TestAFuseThatCannotBeSetAsIntendedKillsNothingAndTriesAgain(t *testing.T) {
	changes := func(level, name, value int) connector {
		return func(fd int, to unix.Sockaddr) error {
			defer func() { _ = unix.SetsockoptInt(fd, level, name, value) }()
			return unix.Connect(fd, to)
		}
	}
	for name, connect := range map[string]connector{
		"a BPF program shortens the timeout": changes(unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 500),
		"a BPF program allows one retry":     changes(unix.IPPROTO_TCP, unix.TCP_SYNCNT, 1),
		"a sandbox ignores IP_MINTTL":        changes(unix.IPPROTO_IP, unix.IP_MINTTL, 0),
		"a security profile refuses connect": func(int, unix.Sockaddr) error { return unix.EACCES },
	} {
		t.Run(name, func(t *testing.T) {
			r := newFuseRig(t, time.Minute, unix.Connect)
			g := r.startGroup()
			r.boxed.connect = connect
			r.set(boottime.Now() + 61*time.Second)
			r.set(boottime.Now() + 62*time.Second)
			r.expectSurvival(g)
			r.expectLoggedOnce("no fuse is set")

			r.boxed.connect = unix.Connect
			r.set(boottime.Now() + shortestFuse)
			r.awaitEnd(g)
		})
	}
}

func TestAFailedRenewalOfTheFuseRemovesItsEarlierTime(t *testing.T) {
	r := newFuseRig(t, time.Minute, unix.Connect)
	g := r.startGroup()
	r.set(boottime.Now() + shortestFuse)
	r.set(boottime.Now() + 2*longestFuse)
	r.expectSurvival(g)
	r.expectLoggedOnce("the permit lasts more than 2m0s")
}

func TestAStallBeforeConnectDoesNotDelayTheFuse(t *testing.T) {
	const stall = 500 * time.Millisecond
	var stalled bool
	r := newFuseRig(t, time.Minute, func(fd int, to unix.Sockaddr) error {
		if !stalled {
			stalled = true
			time.Sleep(stall)
		}
		return unix.Connect(fd, to)
	})
	left := r.at - boottime.Now()
	g := r.startGroup()
	timeout, err := unix.GetsockoptInt(r.sockets[g.id].fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
	if most := left - stall + tcpRounding; err != nil || time.Duration(timeout)*time.Millisecond > most {
		t.Errorf("the timeout is %d ms (%v), want at most %s", timeout, err, most)
	}
}

func TestARenewalOpensFewSocketsHoweverManyGroupsThereAre(t *testing.T) {
	opened := map[int]bool{} // by local port
	r := newFuseRig(t, time.Minute, func(fd int, to unix.Sockaddr) error {
		opened[to.(*unix.SockaddrInet4).Port] = true
		return unix.Connect(fd, to)
	})
	const groups = 10 * newSockets
	for range groups {
		r.startGroup()
	}
	clear(opened)
	r.set(boottime.Now() + 62*time.Second)
	if len(opened) >= groups/2 { // after a stall, a socket is opened again
		t.Errorf("a renewal has opened %d sockets for %d groups", len(opened), groups)
	}
}
