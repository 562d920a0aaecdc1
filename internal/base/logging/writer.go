// Package logging writes warnings, and keeps a blocked or closed log from stalling or ending a
// program.
package logging

import (
	"bytes"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/go-logr/logr"
)

const (
	// maxQueued is how many bytes may wait for the reader of the log.
	maxQueued = 256 << 10
	// flushTimeout is how long the last lines may delay the end of a program.
	flushTimeout = time.Second
)

// Writer is an io.Writer that never blocks and never fails. Each call of Write is one line. The
// Writer drops and counts a line if too many wait already, or if the output refuses it.
type Writer struct {
	out io.Writer

	mu       sync.Mutex
	queue    [][]byte
	queued   int           // bytes in queue
	drained  chan struct{} // nil unless a goroutine writes the queue; closed when it ends
	dropped  uint64
	reported uint64 // the part of dropped that the log has named
	log      logr.Logger
}

// NewWriter returns a Writer to out. Call Flush before the program ends.
func NewWriter(out io.Writer) *Writer {
	if _, ok := out.(*os.File); ok {
		// Go ends a program that writes to a closed standard error, unless it handles SIGPIPE.
		// signal.Ignore would do that too, but child processes inherit an ignored signal.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	}
	return &Writer{out: out}
}

// ReportTo names the logger that says how many lines are missing, once the output works again.
func (w *Writer) ReportTo(log logr.Logger) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log = log
}

// Write queues or drops a line.
func (w *Writer) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.queued >= maxQueued {
		w.dropped++
		return len(line), nil
	}
	w.queue = append(w.queue, bytes.Clone(line))
	w.queued += len(line)
	if w.drained == nil {
		w.drained = make(chan struct{})
		go w.drain()
	}
	return len(line), nil
}

// Dropped returns how many lines have not reached the output, and never will.
func (w *Writer) Dropped() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.dropped
}

// Flush waits until the output has all queued lines, for a second at most.
func (w *Writer) Flush() { w.FlushWithin(flushTimeout) }

// FlushWithin is Flush with another limit.
func (w *Writer) FlushWithin(limit time.Duration) {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(limit):
	}
}

// drain writes line by line, so that no output of another process lands inside a line.
func (w *Writer) drain() {
	for line, ok := w.next(); ok; line, ok = w.next() {
		_, err := w.out.Write(line)
		log, missing := w.written(err)
		if missing > 0 {
			log.Error(nil, "log lines dropped: standard error was blocked or closed", "lines", missing)
		}
	}
}

// next takes the oldest line from the queue. If there is none, drain must end.
func (w *Writer) next() (line []byte, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		close(w.drained)
		w.queue = nil
		w.drained = nil
		return nil, false
	}
	line = w.queue[0]
	w.queue = w.queue[1:]
	w.queued -= len(line)
	return line, true
}

// written records the result of a write. If the output has caught up, it returns how many dropped
// lines the log has yet to report.
func (w *Writer) written(err error) (log logr.Logger, missing uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err != nil:
		w.dropped++
	case len(w.queue) == 0:
		missing = w.dropped - w.reported
		w.reported = w.dropped
	}
	return w.log, missing
}
