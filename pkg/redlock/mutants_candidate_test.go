package redlock

// candidateMutants break the parts of rule 13 in the candidate state machine. A story must notice
// each.
var candidateMutants = []mutant{
	endOfTerm("does not wait until the role is published", "statemachine.go",
		`if !m.jobOver() {`, `if false {`),
	endOfTerm("does not wait for the forwarder", "actors.go", `m.untilItEnds(Forwarder)`, `0`),
	endOfTerm("does not wait for a living command", "actors.go", `{goneBy: m.commandGoneBy()}`, `{}`),
	endOfTerm("does not wait for an app that still answers", "actors.go", `case mayStillRun:`, `case false:`),
	endOfTerm("counts the stop budget of a loss from the step-down", "statemachine.go", `m.term.budgetFrom = now`, ``),
	endOfTerm("lets a command finish without a lease", "ending.go", `m.acts[a] && m.Holding()`, `m.acts[a]`),
	endOfTerm("hides a loss from the function of Lead", "events.go", ` || m.acts[Work]`, ``),
	endOfTerm("releases beside an app that only a restart stops", "actors.go",
		`m.Unstopped() && !m.stepsDownOnDelete()`, `false`),
	endOfTerm("delays the restart after a loss", "statemachine.go", `m.term.lost && m.Unstopped()`, `false`),
	endOfTerm("counts on the restart of a deleted Pod", "actors.go",
		`!m.orders.shutdown && m.awaitsContainers()`, `false`),
	endOfTerm("forgets a pause in the restart", "statemachine.go", `m.keepOrders()`, ``),
	endOfTerm("ignores the app's last 2 s", "events.go", `m.orders.appKilledBy = m.appKilledBy()`, ``),
	endOfTerm("trusts a check from before SIGTERM", "events.go",
		`m.term.seenStopped = false`, ``),
	endOfTerm("trusts the report of one of two commands", "events.go",
		`m.term.reportedStopped || !e.OthersRun`, `true`),
}

func endOfTerm(fault, file, old, broken string) mutant {
	const dir = "../../internal/candidate"
	return mutant{
		name: "the end of a term " + fault, pkg: dir, test: "TestStories", harm: "FAIL: TestStories/",
		edits: []edit{{file: dir + "/" + file, old: old, new: broken}},
	}
}
