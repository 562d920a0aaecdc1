package podsim_test

// The harms.
const (
	overlap = "two Pods act"
	outage  = "no Pod works"
	noStart = "its command does not start"
)

const (
	actorsFile   = "internal/candidate/actors.go"
	commandsFile = "internal/lease/permits/commands.go"
	runningFile  = "internal/exec/guard/running.go"
	stoppingFile = "internal/exec/stopping/stopping.go"
	forwardsFile = "internal/sidecar/forwarding/permits.go"
	portsFile    = "internal/sidecar/forwarding/appports.go"
	noticeFile   = "internal/candidate/hooks.go"
	hooksFile    = "internal/exec/guard/hooks.go"
	routingFile  = "internal/forwarder/routing/statemachine.go"
)

func mutants() []mutant {
	return []mutant{
		// The candidate.
		{"a hand-over restarts no app", overlap, in(restarts, mixed),
			edit(actorsFile,
				`m.Unstopped() && !m.stepsDownOnDelete()`, `false`)},
		{"a release follows a loss although the command lives", overlap, in(worker, losses),
			edit(actorsFile,
				`if m.term.reportedStopped {
		return 0
	}
	return m.untilItEnds(Command)`, `if m.term.reportedStopped || m.term.lost {
		return 0
	}
	return m.untilItEnds(Command)`)},
		{"the function of Lead has no timer of its own", overlap, inLead(),
			edit("pkg/election/effects.go",
				`c.awaitEnd(ctx, lease)`, ``)},
		{"the function of Lead does not learn of a loss after a planned end", overlap, inLead(),
			edit("pkg/election/lead.go", `c.cancelLease != nil && !c.stateMachine.Holding()`,
				`c.cancelLease != nil && c.cancelWork != nil && !c.stateMachine.Holding()`)},
		{"a loss after a planned end counts as a release", "no event says so", inLead(),
			edit("internal/candidate/events.go", ` || m.acts[Work]`, ``)},
		{"the rest after a step-down never ends", outage, in(worker, hiccups),
			edit("internal/candidate/statemachine.go",
				`min(m.orders.rest, timing.Never-m.now)`, `min(m.orders.rest*100000, timing.Never-m.now)`)},
		{"a hand-written drain hook announces no deletion", "the image's stop signal", in(worker, deletions),
			edit("internal/candidate/ending.go", `e.Deletion = DeletionLikely`, `e.Deletion = DeletionPossible`)},

		{"a standby contends beside a process that hangs", noStart, in(worker, hangs),
			edit(actorsFile, `return (m.phase == Releasing || m.phase == Standby) && m.acts[Command]`, `return false`)},

		// Kubernetes.
		{"the restart rule spares a crash", overlap, in(restarts, crashes),
			edit("internal/cmdline/exit/restart.go", `[]int32{OK, Unfit}`, `[]int32{OK, Settings, Unfit}`)},
		{"one failed request ends the wait for a Job", "its Job's count", inJobs(),
			edit("internal/sidecar/podstatus/deletion.go",
				`retries.failed(state{}, err, listing.longestWait(err))`, `return deletion{}, err`)},

		// The sidecar's side of the command.
		{"a process that outlives SIGKILL counts as the app", noStart, in(worker, orphans),
			edit(commandsFile, `p.hungAt != 0 && now >= p.hungAt`, `false`)},
		{"a closed connection confirms the stop", overlap, in(worker, connections),
			edit(commandsFile,
				`func (c *Commands) Disconnect(program string) {`,
				`func (c *Commands) Disconnect(program string) {
	c.permits = slices.DeleteFunc(c.permits, func(p permit) bool { return p.Program == program })`)},
		{"a silent podlease exec keeps the lease", outage, in(worker, mixed),
			edit(commandsFile,
				`!p.stopped && now < p.until`, `!p.stopped`)},
		{"the sidecar forgets a permit before its deadline", overlap, in(worker, frozenGuards),
			edit(commandsFile,
				`p.until = now + SilenceLimit(c.TTL)`, `p.until = now + c.TTL/4`)},
		{"three seconds of silence end a term", "short stalls", in(worker, stalls),
			edit(commandsFile,
				`p.until = now + SilenceLimit(c.TTL)`, `p.until = now + MaxSilence`)},
		{"a frozen standby takes the lease", outage, in(worker, mixed),
			edit(commandsFile,
				`now < o.heard+MaxSilence`, `true`)},

		// The guard.
		{"the command starts without a permit", overlap, in(worker, connections),
			edit("internal/exec/guard/wait.go",
				`		m.emit(Effect{Kind: Begin, Start: m.start})`, `		m.launch(a)`)},
		{"a permit counts from its arrival", overlap, in(worker, starts),
			edit("internal/exec/guard/statemachine.go",
				`	m.now = now`, `	m.now, e.Reply.Sent = now, now`)},
		{"the guard relies on its keeper", overlap, in(worker, frozenKeepers),
			edit(runningFile, `		m.emit(Effect{Kind: Kill})`, ``)},
		{"the guard ignores the grace period", "within its grace period", in(worker, frozenGuards),
			edit(runningFile,
				`case granted && a.Ending.Planned:`, `case false:`)},
		{"one failed request stops the command", "although its term lasts", in(worker, hiccups),
			edit(runningFile, `case a.Err != nil, c.killed:`, `case c.killed:`)},
		{"one late reply turns a planned end into a failure", "within its grace period", in(worker, hiccups),
			edit("internal/exec/guard/sidecar.go", `Leadership{Document: *event}`, `Leadership{Document: *event}
		l.FinishForMs, err = 0, nil`)},
		{"the guard confirms the stop when the first process exits", overlap, in(worker, mixed),
			edit(runningFile,
				`		m.commandExited(e.Result)`, `		m.commandGone(e)
		return`)},

		{"the guard does not confirm a start that was refused", "waits for nothing", in(worker, starts),
			edit("internal/exec/guard/wait.go", `		m.report(Interrupted, end)`, `		m.phase = waiting`)},

		// The keeper.
		{"the keeper relies on its guard", overlap, in(worker, mixed),
			edit(stoppingFile, `		m.emit(KillAll)`, ``)},
		{"the keeper does not report for a frozen guard", overlap, in(worker, frozenGuards),
			edit(stoppingFile, `		m.emit(Report)`, ``)},
		{"the stop signal waits for the requests of an unready app", "is late", in(server, sickApps),
			edit(runningFile,
				`c.cause.Planned() ||`, `c.over ||`)},
		{"the stop signal waits for no request", "cuts a request", in(server, hiccups),
			edit(forwardsFile,
				`p.preStopSleep > 0 && !p.report.Unanswered`, `p.preStopSleep > 0`)},
		{"another signal replaces the stop signal", "without its stop signal", in(worker, deletions),
			edit(stoppingFile,
				` && m.now < m.schedule.SignalAll`, ``)},
		{"the kubelet's stop signal follows the keeper's", "twice", in(worker, deletions),
			edit(stoppingFile,
				`case sig == m.Stop && m.stop == askedByKeeper:`, `case false:`)},

		// The app's hooks.
		{"a planned end gives no notice", "before its preStop hook has ended", in(worker, notices),
			edit(noticeFile, `return m.now < m.term.noticeUntil`, `return false`)},
		{"a notice never ends", "outlasts the grace period", in(worker, notices),
			edit(noticeFile, `m.now + max(m.settings.Grace, m.settings.StopBudget)`, `m.now + 1000*m.settings.StopBudget`)},
		{"a resume saves the term after its hook", "keeps its term after", in(worker, notices),
			edit("internal/candidate/statemachine.go", `case m.term.notice != "":`, `case false:`)},
		{"each reply with a notice starts the hook", "runs twice", in(worker, notices),
			edit(hooksFile, `c.hooks.PreStop.State != sidecarclient.HookPending`, `!c.hooks.PreStop.Open()`)},
		{"a failure runs the hook", "without a planned end", in(worker, notices),
			edit(noticeFile, `slices.Contains(plannedTriggers, why) &&`, `(slices.Contains(plannedTriggers, why) || true) &&`)},
		{"a hook's signal asks the guard to exit", "exits after its preStop hook", in(worker, notices),
			edit(hooksFile, `return m.now < m.hookSignalsUntil`, `return false`)},
		{"a hook that stops the app is a crash", "exits after its preStop hook", in(worker, notices),
			edit("internal/exec/guard/ending.go", `ranPreStop := c.notice != ""`, `ranPreStop := false`)},
		{"the guard waits for the kubelet's signal without a limit", "keeps its term after", in(worker, probes),
			edit(hooksFile, `m.now + kubeletSignalLag`, `timing.Never`)},
		{"a hook outlives its command", "outlives its command", in(worker, notices),
			edit(stoppingFile, `		m.emit(KillHooks)`, ``)},
		{"the kubelet's stop signal follows the hook's", "twice", in(worker, notices),
			edit(stoppingFile, `m.stop == asked && m.ranPreStop`, `false`)},
		{"clients do not wait for postStart", "before its postStart hook", in(server, notices),
			edit(forwardsFile, `s.Term == p.delayedTerm, s.AwaitsPostStart:`, `s.Term == p.delayedTerm:`)},

		// The forwarder, and the sidecar's side of it.
		{"a closed link confirms the forwarder's stop", overlap, in(forwarded, connections),
			edit(forwardsFile,
				`max(p.earlierUntil, p.grantedUntil)`, `0`)},
		{"a report for an earlier order confirms the stop", overlap, in(forwarded, connections),
			edit(forwardsFile,
				`!report.Passing && report.Order >= p.granted`, `!report.Passing`)},
		{"a permit for the forwarder is sent after the release", overlap, in(forwarded, mixed),
			edit(forwardsFile,
				`return s.term() == u.Term && s.Active() == u.active`, `return true`)},
		{"a command does not wait for its ports", "has the app's ports", in(server, mixed),
			edit(portsFile,
				`a.term == term && a.left`, `true`)},
		{"a silent forwarder keeps the lease", outage, in(forwarded, mixed),
			edit(forwardsFile,
				`case active && now < p.heard+permits.SilenceLimit(p.ttl):`, `case active:`)},
		{"no timer kills a frozen forwarder", overlap, in(forwarded, mixed),
			edit(routingFile,
				`d.KillAt = s.KillForwarder`, `d.KillAt = timing.Never`)},
		{"the forwarder confirms its stop beside an open connection", overlap, in(forwarded, mixed),
			edit(routingFile,
				`return open || d.Route.Target.Opens()`, `return d.Route.Target.Opens()`)},
	}
}
