//go:build unix

package guard_test

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// Stopping implements guard.Leadership.
func (s *fixture) Stopping(ctx context.Context, _ string) error {
	select {
	case err := <-s.forwarderStopped:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestSignalsWaitForTheForwarder(t *testing.T) {
	const (
		maxDelay = killIn / 3
		soon     = 100 * time.Millisecond
	)
	type signals map[syscall.Signal]time.Duration
	stepDown := func(f *fakeCommand) { f.reply(standby("stepped down")) }
	for name, story := range map[string]struct {
		events func(*fakeCommand)
		want   signals
	}{
		"until it has no connection": {func(f *fakeCommand) {
			stepDown(f)
			advance(soon)
			f.forwarderStopped <- nil
		}, signals{syscall.SIGTERM: soon, syscall.SIGKILL: killIn}},
		"for a third of the time to SIGKILL": {stepDown, signals{syscall.SIGTERM: maxDelay, syscall.SIGKILL: killIn}},
		"also without the sidecar": {func(f *fakeCommand) {
			f.forwarderStopped <- errors.New("connection refused")
		}, signals{syscall.SIGTERM: valid + maxDelay, syscall.SIGKILL: valid + killIn}},
		"but not after a suspend has used up that time": {func(f *fakeCommand) {
			f.suspend(valid + maxDelay)
		}, signals{syscall.SIGTERM: valid + maxDelay, syscall.SIGKILL: valid + killIn}},
		"and a deletion with a step-down sends one SIGTERM": {func(f *fakeCommand) {
			f.fixture.signals <- syscall.SIGTERM
			advance(soon)
			stepDown(f)
		}, signals{syscall.SIGTERM: maxDelay, syscall.SIGKILL: soon + killIn}},
		"only if they ask the command to exit": {func(f *fakeCommand) {
			f.fixture.signals <- syscall.SIGHUP
			f.fixture.signals <- syscall.SIGQUIT
		}, signals{syscall.SIGHUP: 0, syscall.SIGQUIT: maxDelay}},
		"only while the command's own process runs": {func(f *fakeCommand) {
			stepDown(f)
			advance(soon)
			f.endMain(0)
		}, signals{syscall.SIGTERM: soon}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, reply := newFixture(t), active("one")
				reply.Forwards = true
				s.reply(reply)
				f := s.commands()[0]
				story.events(f)
				advance(time.Minute)
				for sig, at := range story.want {
					f.wantAt(sig, at)
				}
				if f.count(syscall.SIGTERM) != 1 {
					t.Errorf("signals %v, want one SIGTERM", f.signals())
				}
			})
		})
	}
}
