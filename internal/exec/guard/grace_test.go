//go:build unix

package guard_test

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/pkg/election"
)

const (
	grace  = time.Minute
	killIn = budget * 3 / 4
)

// keepFinishing replies for the time d as a sidecar does after a planned end at the time 0.
func (s *fixture) keepFinishing(d time.Duration) {
	for end := s.now() + d; ; advance(200 * time.Millisecond) {
		a := standby("stepped down")
		if a.Term = "one"; s.now() < grace {
			a.Ending, a.HeldFor = election.Ending{Planned: true, FinishFor: grace - s.now()}, valid
		}
		if s.reply(a); s.now() >= end {
			return
		}
	}
}

func TestPlannedEndGivesTheGracePeriod(t *testing.T) {
	const later = 20 * time.Second
	for name, story := range map[string]struct {
		events func(*fixture)
		kill   time.Duration
	}{
		"while the renewals succeed": {events: func(s *fixture) { s.keepFinishing(2 * grace) }, kill: grace},
		"until the stop budget after a loss": {events: func(s *fixture) {
			s.keepFinishing(later)
			s.reply(standby("lost"))
		}, kill: later + killIn},
		"until the lease ends, if the sidecar is silent": {events: func(s *fixture) {
			s.keepFinishing(later)
			s.reply(guard.Reply{Err: errors.New("no reply")})
		}, kill: later + valid + killIn},
		"until the candidate has a new term": {events: func(s *fixture) {
			s.keepFinishing(later)
			s.reply(active("two"))
		}, kill: later},
		"also after a resume": {events: func(s *fixture) {
			s.keepFinishing(later)
			s.keepActive("one", grace)
		}, kill: grace},
		"also if the event stream has reported the end first": {events: func(s *fixture) {
			s.reply(standby("stepped down"))
			s.keepFinishing(2 * grace)
		}, kill: grace},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t)
				f := s.activate("one")
				story.events(s)
				advance(2 * grace)
				f.wantAt(syscall.SIGTERM, 0)
				f.wantAt(syscall.SIGKILL, story.kill)
				if f.count(syscall.SIGTERM) != 1 {
					t.Errorf("signals %v, want one SIGTERM", f.signals())
				}
			})
		})
	}
}

func TestAnEventAboutAPlannedEndNeitherShortensNorExtendsThePermit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		f := s.activate("one")
		advance(time.Second)
		s.reply(guard.Reply{
			FromStream: true, Term: "one", Ending: election.Ending{Planned: true, FinishFor: grace}, HeldFor: valid,
		})
		advance(grace)
		f.wantAt(syscall.SIGTERM, time.Second)
		f.wantAt(syscall.SIGKILL, valid+killIn)
	})
}

func TestChildrenOfAShellThatDiesOfTheSignalHaveTheGracePeriod(t *testing.T) {
	for code, kill := range map[int]time.Duration{143: grace, 0: 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s, reply := newFixture(t), active("one")
			reply.Ending.Grace = grace
			s.reply(reply)
			f := s.commands()[0]
			s.signals <- syscall.SIGTERM
			synctest.Wait()
			f.endMain(code)
			s.keepActive("one", 2*grace)
			f.wantAt(syscall.SIGKILL, kill)
		})
	}
}

func TestTheUserNamesTheSignalThatEndsATerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t, func(c *guard.Config) { c.StopSignal = syscall.SIGWINCH })
		f := s.activate("one")
		s.reply(standby("stepped down"))
		s.signals <- syscall.SIGWINCH // from the kubelet
		synctest.Wait()
		f.exit(0)
		if got := f.signals(); len(got) != 1 || got[0].Signal != syscall.SIGWINCH {
			t.Errorf("signals %v, want one SIGWINCH", got)
		}
		if code, err := s.result(); code != 0 || err != nil {
			t.Errorf("code %d, %v, want the command's code 0", code, err)
		}
	})
}

var deleted = election.Ending{Deletion: election.DeletionCertain}

// deletions has both orders in which the kubelet's signal and the sidecar's hook can arrive.
func deletions(reply guard.Reply, sig syscall.Signal) map[string][2]func(*fixture) {
	reply.Ending = deleted
	hook := func(s *fixture) { s.reply(reply) }
	signal := func(s *fixture) { s.signals <- sig; advance(time.Second) }
	return map[string][2]func(*fixture){"signal first": {signal, hook}, "hook first": {hook, signal}}
}

func TestAStandbyEndsWithItsPodAndSurvivesAReload(t *testing.T) {
	for name, steps := range deletions(standby("retired"), syscall.SIGWINCH) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t, func(c *guard.Config) { c.Init = true })
				s.signals <- syscall.SIGHUP
				advance(time.Minute)
				if steps[0](s); closed(s.done) {
					t.Fatal("the guard has ended before both the hook and the signal")
				}
				steps[1](s)
				s.wantExit(128+int(syscall.SIGWINCH), "ended the wait")
			})
		})
	}
}

func TestASignalAroundADrainEndsAStandbyAsFarAsTheDeletionIsSure(t *testing.T) {
	for _, c := range []struct {
		deletion           election.Deletion
		signal             syscall.Signal
		inPod, signalFirst bool
		ends               bool
	}{
		{election.DeletionPossible, syscall.SIGWINCH, true, false, false},
		{election.DeletionPossible, syscall.SIGWINCH, true, true, false},
		{election.DeletionLikely, syscall.SIGWINCH, true, true, true},
		{election.DeletionLikely, syscall.SIGWINCH, true, false, true},
		{election.DeletionLikely, syscall.SIGWINCH, false, false, false},
		{election.DeletionLikely, syscall.SIGWINCH, false, true, false},
		{election.DeletionLikely, syscall.SIGHUP, true, true, false},
		{election.DeletionCertain, syscall.SIGWINCH, false, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFixture(t, func(cfg *guard.Config) { cfg.InPod, cfg.Init = c.inPod, c.inPod })
			drain := guard.Reply{Ending: election.Ending{Deletion: c.deletion}}
			if !c.signalFirst {
				s.reply(drain)
				s.reply(guard.Reply{FromStream: true}) // an old event takes nothing back
			}
			s.signals <- c.signal
			advance(time.Second)
			if c.signalFirst {
				s.reply(drain)
			}
			if closed(s.done) != c.ends {
				t.Errorf("%+v: the guard has ended = %t", c, !c.ends)
			}
		})
	}
}

func TestSIGHUPEndsAWaitOutsideAContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.signals <- syscall.SIGHUP
		s.wantExit(129, "hangup")
	})
}

func TestTheStopSignalOfTheImageIsTheOnlyOne(t *testing.T) {
	for name, steps := range deletions(active("one"), syscall.SIGWINCH) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t)
				f := s.activate("one")
				steps[0](s)
				steps[1](s)
				s.reply(guard.Reply{Reason: "shutting down", Ending: deleted})
				if f.count(syscall.SIGTERM) != 0 {
					t.Errorf("signals %v, want no SIGTERM", f.signals())
				}
				f.exit(3)
				if code, err := s.result(); code != 3 || err != nil || s.outcomes()[0] != guard.Finished {
					t.Errorf("code %d, %v, outcomes %v, want the command's code 3 and Finished", code, err, s.outcomes())
				}
			})
		})
	}
}

func TestACommandThatOutlivesAnotherSignalGetsItsStopSignalBeforeSIGKILL(t *testing.T) {
	for name, steps := range deletions(active("one"), syscall.SIGUSR1) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t)
				f := s.activate("one")
				steps[0](s)
				steps[1](s)
				over := s.now()
				s.reply(guard.Reply{Reason: "lost", Ending: deleted})
				advance(time.Minute)
				f.wantAt(syscall.SIGTERM, over+killIn/2)
				f.wantAt(syscall.SIGKILL, over+killIn)
			})
		})
	}
}

func TestAResumeTakesBackTheGuessThatASignalCameFromTheKubelet(t *testing.T) {
	for name, steps := range deletions(active("one"), syscall.SIGUSR1) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t)
				f := s.activate("one")
				steps[0](s)
				steps[1](s)
				s.reply(active("one"))
				s.reply(standby("stepped down"))
				f.wantAt(syscall.SIGTERM, s.now())
				f.exit(0)
				s.activate("two")
			})
		})
	}
}
