// Package progress shows on a terminal what a slow command is doing. It uses one line, and erases
// that before any other output.
package progress

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
)

const (
	// delay is how long a command may work without output.
	delay   = 2 * time.Second
	refresh = 200 * time.Millisecond
)

// Line is the line of progress. It is nil without a terminal, and then does nothing.
type Line struct {
	terminal *os.File

	mu    sync.Mutex
	step  string
	since time.Time   // of the first step after the last output
	timer *time.Timer // nil until that step
	width int         // of the text on the terminal
}

type key struct{}

// On returns a line if stderr is a terminal, and a context in which [Step] sets that line.
func On(ctx context.Context, stderr io.Writer) (context.Context, *Line) {
	file, ok := stderr.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return ctx, nil
	}
	l := &Line{terminal: file}
	return context.WithValue(ctx, key{}, l), l
}

// Step says what the command does now. The text must be printable ASCII. The line stays hidden
// before the first step, so it overwrites no prompt for a password.
func Step(ctx context.Context, format string, args ...any) {
	l, ok := ctx.Value(key{}).(*Line)
	if !ok {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.step = fmt.Sprintf(format, args...)
	if l.timer == nil {
		l.since = time.Now()
		l.timer = time.AfterFunc(delay, l.draw)
	}
}

func (l *Line) draw() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer == nil || time.Since(l.since) < delay { // output has come first
		return
	}
	text := fmt.Sprintf("%-*s", l.width, fmt.Sprintf("%s (%v)", l.step, time.Since(l.since).Truncate(time.Second)))
	if columns, _, err := term.GetSize(int(l.terminal.Fd())); err == nil && columns > 0 {
		text = text[:min(len(text), columns-1)] // "\r" does not return from a second row
	}
	fmt.Fprint(l.terminal, "\r"+text)
	l.width = len(text)
	l.timer.Reset(refresh)
}

// Erase hides the line. The next step begins a new delay.
func (l *Line) Erase() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	if l.width > 0 {
		fmt.Fprint(l.terminal, "\r"+strings.Repeat(" ", l.width)+"\r")
		l.width = 0
	}
}

// Around returns a writer that erases the line before it writes to w.
func (l *Line) Around(w io.Writer) io.Writer {
	if l == nil {
		return w
	}
	return erasing{l, w}
}

type erasing struct {
	line *Line
	w    io.Writer
}

func (e erasing) Write(p []byte) (int, error) {
	e.line.Erase()
	return e.w.Write(p)
}
