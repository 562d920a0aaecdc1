//go:build unix

package guard_test

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/pkg/election"
)

func TestCommandDoesNotStartIfItsRunHasSucceeded(t *testing.T) {
	for name, wait := range map[string]func(*guard.Config){
		"forever": func(*guard.Config) {}, "0s": func(c *guard.Config) { c.Wait = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t, wait)
				s.reply(standbyIn(election.StateRan, "run noon has succeeded: host-b"))
				s.wantExit(0, "host-b")
				if len(s.commands()) != 0 {
					t.Error("the command has started")
				}
			})
		})
	}
}

func TestGuardRecordsOnlySuccessfulRuns(t *testing.T) {
	lose := func(s *fixture) { s.reply(standby("held by shop/b")) }
	interrupt := func(s *fixture) { s.signals <- syscall.SIGTERM; synctest.Wait() }
	reload := func(s *fixture) { s.signals <- syscall.SIGHUP; synctest.Wait() }
	succeed := func(s *fixture) { s.commands()[0].endMain(0); synctest.Wait() }
	for name, tc := range map[string]struct {
		runID       string
		inPod       bool
		before      []func(*fixture) // before the command exits
		code        int              // of the command
		notRecorded error
		recorded    int
		want        int // the exit code of podlease exec
	}{
		"success":               {runID: "noon", recorded: 1},
		"no run ID":             {},
		"failure":               {runID: "noon", code: 7, want: 7},
		"success in a Pod":      {runID: "noon", inPod: true, recorded: 1},
		"success after SIGTERM": {runID: "noon", before: []func(*fixture){interrupt}, want: exit.NotRecorded},
		"success after SIGHUP":  {runID: "noon", before: []func(*fixture){reload}, want: exit.NotRecorded},
		"a reload in a Pod":     {runID: "noon", inPod: true, before: []func(*fixture){reload}, recorded: 1},
		"a reload of a service": {before: []func(*fixture){reload}},
		"success after the kubelet's signal": {
			runID: "noon", inPod: true, before: []func(*fixture){interrupt}, want: exit.NotRecorded,
		},
		"the same without a run ID": {inPod: true, before: []func(*fixture){interrupt}},
		"the kubelet's signal after the success": {
			runID: "noon", inPod: true, before: []func(*fixture){succeed, interrupt}, recorded: 1,
		},
		"no quorum records it": {
			runID: "noon", notRecorded: errors.New("lost"), recorded: 1, want: exit.NotRecorded,
		},
		"lease lost, and then SIGTERM": {
			runID: "noon", before: []func(*fixture){lose, interrupt}, want: exit.NotRecorded,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t, func(c *guard.Config) { c.InPod = tc.inPod })
				s.notRecorded = tc.notRecorded
				a := active("one")
				a.RunID = tc.runID
				s.reply(a)
				for _, do := range tc.before {
					do(s)
				}
				s.commands()[0].exit(tc.code)
				code, err := s.result()
				if exit, ok := errors.AsType[*exit.Error](err); ok {
					code = exit.Code
				}
				if code != tc.want || s.recorded != tc.recorded {
					t.Errorf("exit code %d, recorded %d times; want %d and %d", code, s.recorded, tc.want, tc.recorded)
				}
				if len(s.outcomes()) != 1 {
					t.Errorf("outcomes %v, want one: the candidate must release the lease", s.outcomes())
				}
			})
		})
	}
}
