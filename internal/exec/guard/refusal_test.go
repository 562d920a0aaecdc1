//go:build unix

package guard_test

import (
	"errors"
	"runtime"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/exec/guard"
)

func TestAFirstProcessThatMayNotKillExitsInTimeAndReportsNothing(t *testing.T) {
	succeeds := func(f *fakeCommand) { f.endMain(0) }
	after := func(event func(*fakeCommand)) func(*fakeCommand) {
		return func(f *fakeCommand) {
			event(f)
			synctest.Wait()
			succeeds(f)
		}
	}
	loss := func(f *fakeCommand) { f.reply(standby("lost")) }
	for name, story := range map[string]struct {
		runID          string
		exitOnLoss     bool
		events         func(*fakeCommand)
		code, recorded int
	}{
		"the permit expires":                  {events: func(*fakeCommand) {}, code: 137},
		"an interrupted command exits with 0": {runID: "1", events: after(loss), code: 137},
		"the user wants an exit at a loss":    {exitOnLoss: true, events: loss, code: 42},
		"the command has failed":              {runID: "1", events: func(f *fakeCommand) { f.endMain(7) }, code: 7},
		"the command has succeeded":           {events: succeeds},
		"a run has succeeded":                 {runID: "1", events: succeeds, recorded: 1},
		"the kubelet interrupts the command": {
			events: after(func(f *fakeCommand) { f.fixture.signals <- syscall.SIGTERM }), code: 137,
		},
		"the record fails": {
			runID: "1", events: after(func(f *fakeCommand) { f.notRecorded = errors.New("no quorum") }), code: 74, recorded: 1,
		},
		"the record hangs": {runID: "1", events: after(func(f *fakeCommand) { f.recordHangs = true }), code: 74, recorded: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				code := -1
				var exitedBy time.Duration
				s := newFixture(t, func(c *guard.Config) {
					c.Init = true
					c.InPod = true
					c.ExitOnLoss = story.exitOnLoss
					c.EndContainer = func(exitCode int, logFor time.Duration) {
						code = exitCode
						exitedBy = c.Clock() + logFor
						runtime.Goexit()
					}
				})
				s.start = func(f *fakeCommand) error { f.unkillable = true; return nil }
				reply := active("one")
				reply.RunID = story.runID
				s.reply(reply)
				story.events(s.commands()[0])
				_, _ = s.result()

				if code != story.code || s.recorded != story.recorded {
					t.Errorf("exit code %d after %d records, want %d after %d", code, s.recorded, story.code, story.recorded)
				}
				if exitedBy >= deadline {
					t.Errorf("with a blocked log, the guard exits after %v, want less than %v", exitedBy, deadline)
				}
				if reports := s.outcomes(); len(reports) > 0 {
					t.Errorf("the guard has reported %v while a process still worked", reports)
				}
			})
		})
	}
}
