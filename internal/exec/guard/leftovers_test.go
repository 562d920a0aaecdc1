//go:build unix

package guard_test

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	exitcodes "github.com/podlease/podlease/internal/cmdline/exit"
)

func TestWorkMayFinishAfterAnExitThatNobodyHasAskedFor(t *testing.T) {
	const soon, second, forever = 300 * time.Millisecond, time.Second, time.Hour
	const crash = 128 + int(syscall.SIGSEGV)
	type steps []func(*fakeCommand)
	exit := func(code int) func(*fakeCommand) { return func(f *fakeCommand) { f.endMain(code) } }
	wait := func(d time.Duration) func(*fakeCommand) { return func(*fakeCommand) { advance(d) } }
	send := func(sig syscall.Signal) func(*fakeCommand) { return func(f *fakeCommand) { f.fixture.signals <- sig } }
	lose := func(f *fakeCommand) { f.reply(standby("held by shop/b")) }

	for name, story := range map[string]struct {
		workUntil  time.Duration
		steps      steps
		term, kill time.Duration
		code       int
	}{
		"after a crash, a second":      {forever, steps{exit(crash)}, second, 3 * second, crash},
		"its end ends the wait":        {soon, steps{exit(0)}, soon, soon + 2*second, 0},
		"an agent causes no wait":      {0, steps{exit(0)}, 0, 2 * second, 0},
		"a lost lease ends the wait":   {forever, steps{exit(0), wait(soon), lose}, soon, soon + killIn, 1},
		"a failure stays one after it": {forever, steps{exit(7), wait(soon), lose}, soon, soon + killIn, 7},
		"so does the permit's end":     {forever, steps{wait(valid - soon), exit(0)}, valid, valid + killIn, 1},
		"so does SIGINT":               {forever, steps{exit(0), wait(soon), send(syscall.SIGINT)}, soon, soon + 2*second, 1},
		"a resized window does not":    {soon, steps{exit(0), send(syscall.SIGWINCH)}, soon, soon + 2*second, 0},
		"no wait follows a signal":     {forever, steps{send(syscall.SIGINT), wait(soon), exit(0)}, soon, soon + 2*second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t)
				s.start = func(f *fakeCommand) error {
					f.workUntil = story.workUntil
					return nil
				}
				f := s.activate("one")
				for _, step := range story.steps {
					step(f)
					synctest.Wait()
				}
				advance(story.kill - s.now() - tick)
				if len(s.outcomes()) != 0 {
					t.Error("the guard has given up the lease although a process runs")
				}
				advance(time.Minute)
				f.wantAt(syscall.SIGTERM, story.term)
				f.wantAt(syscall.SIGKILL, story.kill)
				code, err := s.result()
				if failure, ok := errors.AsType[*exitcodes.Error](err); ok {
					code = failure.Code
				}
				if code != story.code {
					t.Errorf("exit code %d, want %d; error: %v", code, story.code, err)
				}
			})
		})
	}
}

func TestSlowWorkKeepsTheLeaseUntilItEnds(t *testing.T) {
	const work = 10 * time.Minute
	synctest.Test(t, func(t *testing.T) {
		s, reply := newFixture(t), active("one")
		s.start = func(f *fakeCommand) error {
			f.workUntil = work
			return nil
		}
		reply.RunID = "noon"
		s.reply(reply)
		f := s.commands()[0]
		f.endMain(0)
		s.keepActive("one", work-time.Second)
		if len(f.signals()) != 0 || len(s.outcomes()) != 0 {
			t.Fatalf("signals %v and reports %v while the work runs, want none", f.signals(), s.outcomes())
		}

		advance(time.Second)
		f.endOthers()
		if code, err := s.result(); code != 0 || err != nil || s.recorded != 1 {
			t.Errorf("exit code %d with %v, recorded %d times; want a recorded success", code, err, s.recorded)
		}
	})
}
