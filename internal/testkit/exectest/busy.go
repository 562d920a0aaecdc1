package exectest

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

const busyVariable = "EXECTEST_BUSY_THREADS"

// BusyApp is an app that ignores SIGTERM, and notes the times of its first and last work.
//
// It notes them in shared memory. A write(2) that has begun before SIGKILL can complete seconds later
// under a CPU limit, so a file's time would not show when the app has last run.
type BusyApp struct{ ledger *os.File }

type ledger struct{ first, last atomic.Int64 }

const ledgerSize = int(unsafe.Sizeof(ledger{}))

// NewBusyApp returns an app whose threads wait for GetBusy. Any user can run it.
func NewBusyApp(tb testing.TB) BusyApp {
	tb.Helper()
	file, err := os.CreateTemp("", "ledger") //nolint:usetesting // other users cannot enter a test's folder
	if err != nil {
		tb.Fatalf("exectest: %v", err)
	}
	tb.Cleanup(func() {
		_ = file.Close()
		_ = os.Remove(file.Name())
	})
	for _, err := range []error{
		file.Chmod(0o666), file.Truncate(int64(ledgerSize)), syscall.Flock(int(file.Fd()), syscall.LOCK_EX),
	} {
		if err != nil {
			tb.Fatalf("exectest: %v", err)
		}
	}
	return BusyApp{file}
}

// Command returns one process of the app. Without threads, it works a little every 20 ms. The program
// is the test itself, whose TestMain must call BusyMain first.
func (a BusyApp) Command(threads int) []string {
	self, _ := os.Executable() // without it, the command does not start
	// Go's scheduler would put busy threads to sleep.
	return []string{"env", "GODEBUG=asyncpreemptoff=1", fmt.Sprint(busyVariable, "=", threads), self, a.ledger.Name()}
}

// GetBusy makes all threads busy at once, and those of later starts too.
func (a BusyApp) GetBusy() { _ = syscall.Flock(int(a.ledger.Fd()), syscall.LOCK_UN) }

// HasWorked reports whether a process has started all its threads.
func (a BusyApp) HasWorked() bool { return a.read(0) != 0 }

// GapBefore returns the time from the app's last work to the first work of the next one.
func (a BusyApp) GapBefore(next BusyApp) time.Duration {
	return time.Duration(next.read(0) - a.read(1))
}

func (a BusyApp) read(index int) int64 {
	var times [2]int64
	text, _ := os.ReadFile(a.ledger.Name()) // without it, the app has not worked
	_, _ = binary.Decode(text, binary.NativeEndian, &times)
	return times[index]
}

// BusyMain returns at once unless this process belongs to a BusyApp.
func BusyMain() {
	threads, err := strconv.Atoi(os.Getenv(busyVariable))
	if err != nil {
		return
	}
	signal.Ignore(syscall.SIGTERM)
	debug.SetGCPercent(-1) // a collection would wait for the busy threads
	runtime.GOMAXPROCS(threads + 1)
	file, _ := syscall.Open(os.Args[1], syscall.O_RDWR, 0) // then the next call fails
	memory, err := syscall.Mmap(file, 0, ledgerSize, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		panic(fmt.Sprintf("exectest: map %s: %v", os.Args[1], err))
	}
	l := (*ledger)(unsafe.Pointer(&memory[0])) //nolint:gosec // the memory has that size

	started := make(chan struct{}, threads)
	for range threads {
		go func() {
			started <- struct{}{}
			// A raw call keeps the thread, so that the kernel wakes all threads at once.
			_, _, _ = syscall.RawSyscall(syscall.SYS_FLOCK, uintptr(file), syscall.LOCK_SH, 0)
			for {
				l.note()
			}
		}()
	}
	for range threads {
		<-started
	}

	l.first.CompareAndSwap(0, time.Now().UnixNano())
	pause := time.Hour
	if threads == 0 {
		pause = 20 * time.Millisecond
	}
	for ; ; time.Sleep(pause) {
		l.note()
	}
}

func (l *ledger) note() {
	if last, now := l.last.Load(), time.Now().UnixNano(); now > last {
		l.last.CompareAndSwap(last, now)
	}
}
