//go:build unix

package guard_test

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestFiltersMayFinishAfterAnExitThatNobodyHasAskedFor(t *testing.T) {
	const soon, second = 300 * time.Millisecond, time.Second
	type steps []func(*fakeCommand)
	exit := func(code int) func(*fakeCommand) { return func(f *fakeCommand) { f.endMain(code) } }
	wait := func(d time.Duration) func(*fakeCommand) { return func(*fakeCommand) { advance(d) } }
	send := func(sig syscall.Signal) func(*fakeCommand) { return func(f *fakeCommand) { f.fixture.signals <- sig } }
	lose := func(f *fakeCommand) { f.reply(standby("held by shop/b")) }

	for name, story := range map[string]struct {
		filterUntil time.Duration
		steps       steps
		term, kill  time.Duration
	}{
		"a slow filter has a second":    {time.Hour, steps{exit(0)}, second, 3 * second},
		"also after a crash":            {time.Hour, steps{exit(128 + int(syscall.SIGSEGV))}, second, 3 * second},
		"the last filter ends the wait": {soon, steps{exit(0)}, soon, 3 * second},
		"a daemon causes no wait":       {0, steps{exit(0)}, 0, 2 * second},
		"a lost lease ends the wait":    {time.Hour, steps{exit(0), wait(soon), lose}, soon, soon + killIn},
		"so does the permit's end":      {time.Hour, steps{wait(valid - soon), exit(0)}, valid, valid + killIn},
		"so does SIGINT":                {time.Hour, steps{exit(0), wait(soon), send(syscall.SIGINT)}, soon, soon + 2*second},
		"a resized window does not":     {time.Hour, steps{exit(0), send(syscall.SIGWINCH)}, second, 3 * second},
		"no wait follows a signal":      {time.Hour, steps{send(syscall.SIGINT), wait(soon), exit(0)}, soon, soon + 2*second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t)
				s.start = func(f *fakeCommand) error {
					f.filterUntil = story.filterUntil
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
			})
		})
	}
}
