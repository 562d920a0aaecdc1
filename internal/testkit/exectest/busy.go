package exectest

import (
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strconv"
	"syscall"
	"time"
)

const busyVariable = "EXECTEST_BUSY_THREADS"

// BusyApp returns a command that ignores SIGTERM, and keeps writing to the file work. Its threads all
// become busy as soon as nobody has an exclusive flock(2) on the file gate. Both files must exist.
// The command is this test program, whose TestMain must call BusyMain first.
func BusyApp(threads int, gate, work string) []string {
	self, _ := os.Executable() // without it, the command does not start
	// Go's scheduler would put busy threads to sleep.
	return []string{"env", "GODEBUG=asyncpreemptoff=1", fmt.Sprint(busyVariable, "=", threads), self, gate, work}
}

// BusyMain returns at once unless this process is a BusyApp.
func BusyMain() {
	threads, err := strconv.Atoi(os.Getenv(busyVariable))
	if err != nil {
		return
	}
	gate, gateErr := syscall.Open(os.Args[1], syscall.O_RDONLY, 0)
	work, workErr := syscall.Open(os.Args[2], syscall.O_WRONLY|syscall.O_APPEND, 0)
	if gateErr != nil || workErr != nil {
		panic(fmt.Sprint("exectest: open the files of a busy app: ", gateErr, workErr))
	}
	signal.Ignore(syscall.SIGTERM)
	debug.SetGCPercent(-1) // a collection would wait for the busy threads
	runtime.GOMAXPROCS(threads + 1)

	line := []byte{'\n'}
	started := make(chan struct{}, threads)
	for range threads {
		go func() {
			started <- struct{}{}
			// A raw call keeps the thread, so that the kernel wakes all threads at once.
			_, _, _ = syscall.RawSyscall(syscall.SYS_FLOCK, uintptr(gate), syscall.LOCK_SH, 0) //nolint:dogsled,gosec // a fixture
			for {
				for range 1 << 20 { //nolint:revive // this is the load
				}
				_, _ = syscall.Write(work, line)
			}
		}()
	}
	for range threads {
		<-started
	}
	for ; ; time.Sleep(20 * time.Millisecond) {
		_, _ = syscall.Write(work, line)
	}
}
