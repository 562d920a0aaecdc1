//go:build unix

package guard_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/podlease/podlease/internal/base/signals"
	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/internal/exec/stopping"
	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/pkg/election"
)

// TestStories replays the stories in testdata. testdata/README.md describes their language. With
// -rewrite it writes the current steps into the files.
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata/stories", func(t *testing.T, path string) {
		s := &story{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			t.Helper()
			s.t = t
			s.out.Reset()
			s.begin(d)
			for line := range strings.Lines(d.Input) {
				s.command(strings.Fields(line))
			}
			return s.out.String()
		})
	})
}

// story drives one state machine in virtual time. It answers Record and End at once.
type story struct {
	t            *testing.T
	out          strings.Builder
	stateMachine *guard.StateMachine
	now          time.Duration
	reply        guard.Reply // the candidate's present one
	recordErr    error
}

// begin makes a new guard, whose command starts.
func (s *story) begin(d *datadriven.TestData) {
	s.now = 0
	s.recordErr = nil
	s.stateMachine = guard.NewStateMachine(0, guard.Settings{
		Wait: -1, InPod: d.HasArg("pod"), FollowsSidecar: d.HasArg("sidecar"), ExitOnLoss: d.HasArg("exit-on-loss"),
		HasPostStart: d.HasArg("hooks"), HasPreStop: d.HasArg("hooks"), Init: d.HasArg("init"),
	})
	s.reply = active("one")
	if d.HasArg("scheduled") {
		s.reply.RunID = "noon"
	}
	s.answer()
	s.reply.Start = 1
	s.answer()
}

func (s *story) answer() {
	s.reply.Sent = s.now
	s.tell(guard.Event{Kind: guard.Replied, Reply: s.reply})
}

func (s *story) command(words []string) {
	switch name, args := words[0], words[1:]; name {
	case "signal":
		sig, _ := signals.Parse(args[0])
		s.tell(guard.Event{Kind: guard.Signalled, Signal: sig, DumpsThreads: len(args) > 1})
	case "exited":
		s.tell(guard.Event{Kind: guard.Exited})
	case "gone":
		s.tell(s.gone(args))
	case "kill-refused":
		s.tell(guard.Event{Kind: guard.KillRefused, Result: s.gone(args).Result, Err: syscall.EPERM})
	case "lose":
		s.reply.Active = false
		s.answer()
	case "delete":
		s.reply.Ending.Deletion = election.DeletionCertain
		s.answer()
	case "notice":
		s.reply.Ending.Notice = cause.StepDown
		s.answer()
	case "kubelet-calls":
		s.tell(guard.Event{Kind: guard.KubeletCalls})
	case "post-start-fails":
		failed := sidecarclient.Hook{State: sidecarclient.HookEnded, Code: 1}
		s.tell(guard.Event{Kind: guard.HooksChanged, Hooks: sidecarclient.Hooks{PostStart: failed}})
	case "record-fails":
		s.recordErr = errors.New("no quorum")
	case "run":
		length, _ := time.ParseDuration(args[0])
		s.run(s.now + length)
	default:
		s.t.Fatalf("unknown command %q", name)
	}
}

// run lets time pass. The candidate answers each 700 ms, which hits no timer of a story.
func (s *story) run(until time.Duration) {
	for s.now < until {
		wake := s.stateMachine.Wake()
		s.now = min(s.now+700*time.Millisecond, until, wake)
		if s.now == wake {
			s.tell(guard.Event{Kind: guard.Tick})
			continue
		}
		s.answer()
	}
}

func (s *story) gone(args []string) guard.Event {
	e := guard.Event{Kind: guard.Gone}
	r := &e.Result
	flags := map[string]*bool{
		"interrupted": &r.Interrupted, "asked": &r.Asked, "hung-up": &r.HungUp, "left-work": &r.LeftWork,
	}
	for _, arg := range args {
		code, err := strconv.Atoi(arg)
		switch {
		case err == nil:
			r.Code = code
		case flags[arg] != nil:
			*flags[arg] = true
		case arg == "work-cut":
			r.LeftWork = true
			r.WorkCut = true
			r.WorkNames = "upload"
		case arg == "used-input":
			e.UsedStream = "standard input"
		case arg == "too-late":
			e.Err = guard.ErrTooLate
		case arg == "not-found":
			e.Err = &exit.Error{Code: exit.NotFound, Text: "no such program"}
		default:
			s.t.Fatalf("unknown argument %q", arg)
		}
	}
	return e
}

// tell makes a step, and prints the effects that decide a run.
func (s *story) tell(e guard.Event) {
	var answer *guard.Event
	for _, effect := range s.stateMachine.Step(s.now, e) {
		switch o := effect.Order; {
		case o.Action == stopping.Pass:
			s.print("pass signal %q on", syscall.Signal(o.Signal))
		case o.Action == stopping.PassExit:
			s.print("ask the command to exit with signal %q", syscall.Signal(o.Signal))
		case effect.Kind == guard.Record:
			s.print("record the run")
			answer = &guard.Event{Kind: guard.Done, Err: s.recordErr}
		case effect.Kind == guard.End:
			outcomes := map[guard.Outcome]string{
				guard.Interrupted: "interrupted", guard.Finished: "finished", guard.Failed: "failed",
			}
			s.print("report: %s, cause %q", outcomes[effect.Report.Outcome], effect.Report.Cause)
			answer = &guard.Event{Kind: guard.Done}
		case effect.Kind == guard.Exit:
			s.printExit(effect)
		case effect.Kind == guard.EndContainer:
			s.print("end the container with %d", effect.Code)
		}
	}
	if answer != nil {
		s.tell(*answer)
	}
}

func (s *story) printExit(e guard.Effect) {
	if failure, ok := errors.AsType[*exit.Error](e.Err); ok {
		s.print("exit with %d: %s", failure.Code, failure.Text)
		return
	}
	s.print("exit with %d", e.Code)
}

func (s *story) print(format string, args ...any) {
	fmt.Fprintf(&s.out, "%-6v %s\n", s.now, fmt.Sprintf(format, args...))
}
