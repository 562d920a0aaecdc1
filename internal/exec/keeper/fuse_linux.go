package keeper

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/base/logging"
)

const (
	// maxFuseGroups bounds the work after each renewal. With 16, a starved guard misses twice as many permits.
	maxFuseGroups = 4
	// fuseStep rounds the time up, so that only a renewal needs new sockets, and not each reply.
	fuseStep = 25 * time.Millisecond
	// fuseAttempts bounds the attempts to set a socket up without a stall.
	fuseAttempts = 3
)

// fuseBox has what the fuses of all starts of a command share.
type fuseBox struct {
	log     logr.Logger
	connect connector

	warned   bool // the log says that a socket is missing
	misfired bool // a fuse has blown too early, which could happen in each start
}

// fuse makes the kernel send SIGKILL to the process groups of one start. Under a CPU limit, any thread
// of the guard and the keeper can wait for seconds, whatever its priority is. The fuse needs no thread.
//
// It only adds to their SIGKILL: it misses groups that the guard has not found, its clock stops while
// the machine is suspended, and a sandbox may refuse it. The zero value does nothing.
type fuse struct {
	box     *fuseBox            // nil if the fuse is off or closed
	sockets map[int]*fuseSocket // by process group; nil after a failure, until the next renewal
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

func (f *fuse) full() bool { return len(f.sockets) >= maxFuseGroups }

// mayMissGroup reports whether a group that the guard has found may lack a socket.
func (f *fuse) mayMissGroup() bool {
	for _, socket := range f.sockets {
		if socket == nil {
			return true
		}
	}
	return !f.on() || f.full()
}

func (f *fuse) add(group int) {
	_, known := f.sockets[group]
	if f.on() && group > 0 && !known && !f.full() {
		f.replace(group)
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
	for group := range f.sockets {
		f.replace(group)
	}
	if f.early {
		f.close()
	}
}

// replace opens the new socket first, so that a stall leaves no group without one. It closes the old
// socket even if there is no new one, because its time is no longer the schedule's.
func (f *fuse) replace(group int) {
	old := f.sockets[group]
	defer f.discard(old)
	if !groupExists(group) { // the kernel may give its number to another process
		delete(f.sockets, group)
		return
	}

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
	f.box = nil
}
