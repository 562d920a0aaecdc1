package keeper

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/base/logging"
)

const (
	// maxFuseGroups bounds the sockets. A PostgreSQL with its default settings has about 110 groups at most.
	maxFuseGroups = 1024
	// newSockets is how many of the oldest sockets a renewal replaces. It only moves the others, which takes
	// a twentieth of the time. But TCP's timers grow with a socket's age, and a long timer is less exact.
	newSockets = 4
	// fuseStep rounds the time up, so that only a renewal needs new sockets, and not each reply.
	fuseStep = 25 * time.Millisecond
	// fuseAttempts bounds the attempts to set a socket up without a stall.
	fuseAttempts = 3
)

// fuseBox has what the fuses of all starts of a command share.
type fuseBox struct {
	log     logr.Logger
	connect connector
	room    int // for so many sockets; see fuseRoom

	warned    bool // the log says that a socket is missing
	overflown bool // it says that there is no room
	misfired  bool // a fuse has blown too early, which could happen in each start
}

// fuse makes the kernel send SIGKILL to the process groups of one start. Under a CPU limit, any thread
// of the guard and the keeper can wait for seconds, whatever its priority is. The fuse needs no thread.
//
// It only adds to their SIGKILL: it misses groups that the guard has not found, its clock stops while
// the machine is suspended, and a sandbox may refuse it. The zero value does nothing.
type fuse struct {
	box     *fuseBox            // nil if the fuse is off or closed
	sockets map[int]*fuseSocket // by process group; nil after a failure, until the next renewal
	groups  []int               // the keys of sockets, that of the oldest socket first
	at      time.Duration

	blownAt time.Duration // the time of the first socket that has sent its signal on time, or 0
	early   bool          // a socket has sent its signal for another reason
}

// newFuse returns a fuse without groups, for the time of SIGKILL.
func (b *fuseBox) newFuse(kill time.Duration) fuse {
	if b.misfired {
		return fuse{}
	}
	return fuse{box: b, sockets: map[int]*fuseSocket{}, at: fuseTime(kill)}
}

func fuseTime(kill time.Duration) time.Duration { return kill.Truncate(fuseStep) + fuseStep }

func (f *fuse) on() bool { return f.box != nil && !f.early }

// fuseRoom returns the most sockets of a fuse. It leaves three quarters of the guard's descriptors, and of the
// local ports, which the command needs for its own connections.
func fuseRoom() int {
	room := maxFuseGroups
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		room = int(min(maxFuseGroups, files.Cur/4))
	}
	var first, last int
	ports, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range") // /proc may be missing
	if _, err := fmt.Sscan(string(ports), &first, &last); err == nil {
		room = min(room, (last-first+1)/4)
	}
	return max(room, 1)
}

// mayMissGroup reports whether a group may lack a socket. A command with many groups probably begins more of
// them, and a starved guard does not find those.
func (f *fuse) mayMissGroup() bool {
	for _, socket := range f.sockets {
		if socket == nil {
			return true
		}
	}
	return !f.on() || len(f.sockets) >= min(newSockets, f.box.room)
}

func (f *fuse) add(group int) {
	_, known := f.sockets[group]
	switch {
	case !f.on(), group <= 0, known, !groupExists(group):
	case len(f.sockets) < f.box.room:
		f.replace(group)
		f.groups = append(f.groups, group)
	case !f.box.overflown:
		f.box.overflown = true
		logging.Warn(f.box.log, "the command has too many process groups for the fuse, so SIGKILL may be late for "+
			"some while it is at its CPU limit: raise or remove that limit", "covered", f.box.room)
	}
}

// set moves the fuse to a new time of SIGKILL.
func (f *fuse) set(kill time.Duration) {
	at := fuseTime(kill)
	newSocketIsLater := at < f.at && f.at < boottime.Now()+shortestFuse
	if at == f.at || newSocketIsLater {
		return
	}
	f.at = at
	groups := f.groups
	f.groups = make([]int, 0, len(groups))
	var replaced []int
	for i, group := range groups { // a starved guard pays for each system call here
		switch socket := f.sockets[group]; {
		case i >= newSockets && socket != nil && socket.postpone(at):
			f.groups = append(f.groups, group)
		case !f.dropIfEnded(group):
			f.replace(group)
			replaced = append(replaced, group)
		}
	}
	f.groups = append(f.groups, replaced...)
	if f.early {
		f.close()
	}
}

// dropEndedGroups makes room, and forgets numbers that the kernel may give to a new group.
func (f *fuse) dropEndedGroups() {
	f.groups = slices.DeleteFunc(f.groups, f.dropIfEnded)
}

func (f *fuse) dropIfEnded(group int) bool {
	if groupExists(group) {
		return false
	}
	f.discard(f.sockets[group])
	delete(f.sockets, group)
	return true
}

// replace opens the new socket first, so that a stall leaves no group without one. It closes the old
// socket even if there is no new one, because its time is no longer the schedule's.
func (f *fuse) replace(group int) {
	defer f.discard(f.sockets[group])
	socket, err := f.open(group)
	f.sockets[group] = socket
	if err != nil && !f.box.warned && groupExists(group) {
		f.box.warned = true
		logging.Warn(f.box.log, "no fuse is set, so SIGKILL may be late while the command is at its CPU limit",
			"reason", err.Error())
	}
}

// open repeats a set-up in which the guard has waited for the CPU. That socket would be late by the wait.
func (f *fuse) open(group int) (*fuseSocket, error) {
	for attempt := 1; ; attempt++ {
		socket, err := newFuseSocket(group, f.at, f.box.connect)
		if err != nil || socket.stall <= fuseStep || attempt == fuseAttempts {
			return socket, err
		}
		f.discard(socket)
	}
}

func (f *fuse) discard(socket *fuseSocket) {
	if socket == nil {
		return
	}
	socket.silence() // otherwise a signal between the next two lines would look like a crash
	f.inspect(socket)
	socket.close()
}

// inspect notes and logs the first signal of a socket.
func (f *fuse) inspect(socket *fuseSocket) {
	if socket == nil || f.early || f.blownAt != 0 {
		return
	}
	reason, ended := socket.ended()
	late := boottime.Now() - socket.at
	switch {
	case !ended:
	case reason == syscall.ETIMEDOUT && late >= 0:
		f.blownAt = socket.at
		logging.Warn(f.box.log, "the fuse has blown: the kernel has sent SIGKILL to the command at the end of its permit",
			"ago", late.Round(time.Millisecond).String())
	default:
		f.early = true
		f.box.misfired = true
		f.box.log.Error(fuseError(reason), "the fuse has killed the command too early, and stays off until "+
			"podlease exec exits: if this repeats, set PODLEASE_CPU_PROTECTION=off")
	}
}

func fuseError(reason syscall.Errno) error {
	if reason == 0 {
		return errors.New("its connection on loopback has got an answer")
	}
	return fmt.Errorf("its connection on loopback has ended: %w", reason)
}

// mayHaveCaused reports whether the fuse has blown before an exit that the keeper saw at this time.
// The exit code proves nothing: a wrapper whose child was killed may exit with any code, even 0.
func (f *fuse) mayHaveCaused(exitedAt time.Duration) bool {
	for _, socket := range f.sockets {
		f.inspect(socket)
	}
	return f.early || (f.blownAt != 0 && f.blownAt <= exitedAt)
}

func (f *fuse) close() {
	for _, socket := range f.sockets {
		f.discard(socket)
	}
	f.sockets = nil
	f.groups = nil
	f.box = nil
}
