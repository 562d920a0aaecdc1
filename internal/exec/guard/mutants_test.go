//go:build unix

package guard_test

import (
	"bytes"
	"flag"
	"testing"

	"github.com/podlease/podlease/internal/testkit/mutation"
)

var runMutants = flag.Bool("mutants", false, "build the mutants of the verdict, and check that a story kills each one")

// mutants has one for each fact of the verdict, and one for each row and each part of a row.
func mutants() mutation.Mutants {
	fact := func(old, replacement string) []mutation.Edit {
		return []mutation.Edit{{File: "ending.go", Old: old, New: replacement}}
	}
	row := func(old, replacement string) []mutation.Edit {
		return []mutation.Edit{{File: "verdict.go", Old: old, New: replacement}}
	}
	// never keeps the condition, so that its variables are still used.
	never := func(condition string) []mutation.Edit {
		return row("case "+condition+":", "case false && "+condition+":")
	}
	request := func(old, replacement string) []mutation.Edit {
		return []mutation.Edit{{File: "exitrequests.go", Old: old, New: replacement}}
	}
	refusal := func(old, replacement string) []mutation.Edit {
		return []mutation.Edit{{File: "refusal.go", Old: old, New: replacement}}
	}
	return mutation.Mutants{
		"a signal from the terminal asks for no exit": fact(" || result.Asked", ""),
		"a signal to the guard asks for no exit":      fact("m.exits.askedWhileRunning() || ", ""),
		"a closed terminal does not count":            fact("c.hungUp || result.HungUp", "c.hungUp"),
		"SIGHUP to the guard does not count":          fact("c.hungUp || result.HungUp", "result.HungUp"),
		"a reload fails a run":                        fact(" && !m.exits.mayHaveReloader", ""),
		"a signal during left work cuts nothing":      fact("f.termEnded || asked", "f.termEnded"),
		"a loss during left work cuts nothing":        fact("f.termEnded || asked", "asked"),
		"the keeper's cut does not count":             fact("case result.WorkCut, ", "case "),
		"the guard's end of the term does not count":  fact("c.interrupted || result.Interrupted", "result.Interrupted"),
		"the keeper's end of the term does not count": fact("c.interrupted || result.Interrupted", "c.interrupted"),
		"a hand-over's hook stops nothing":            fact("ranPreStop && !f.mustExit", "false"),
		"the kubelet's hook stops nothing":            fact("ranPreStop && f.mustExit", "false"),
		"the kubelet's call asks for no exit":         fact(" || m.kubelet.called", ""),
		"a late loss is not named":                    fact("m.command.over || f.termEnded", "f.termEnded"),
		"a used stream allows a restart":              fact(` || c.gone.UsedStream != ""`, ""),
		"--on-loss=exit allows a restart":             fact("m.ExitOnLoss || ", ""),
		"a failed postStart hook does not count":      fact(", c.hooks.PostStart.Failed():", ":"),
		"a guard without a sidecar awaits a deletion": fact("m.FollowsSidecar && ", ""),

		"a host awaits a deletion":        request("!e.inContainer || ", ""),
		"a reload awaits a deletion":      request("s.whileRunning && s.number != syscall.SIGHUP", "s.whileRunning"),
		"a later signal hides an earlier": request("{e.suspect, e.last}", "{e.last}"),
		"a thread dump asks for an exit":  request(" && !s.dumpsThreads", ""),

		"a refusal is like an exit":          refusal("unkillable: true", "unkillable: false"),
		"a refusal misses the guard's loss":  refusal("c.interrupted || ", ""),
		"a refusal misses the keeper's loss": refusal(" || result.Interrupted", ""),
		"a refusal misses a hook":            refusal(` || c.notice != ""`, ""),
		"a refusal misses a signal":          refusal("m.exits.askedWhileRunning()", "false"),
		"a refusal misses a request to exit": refusal("m.exits.asked()", "false"),
		"a refusal ignores --on-loss=exit":   refusal("m.ExitOnLoss", "false"),
		"a refusal records no run":           refusal(`c.runID != ""`, "false"),

		"left work restarts the command":         row(" && f.work == noWork", ""),
		"a guard that must exit starts again":    row("f.work == noWork && !f.mustExit", "f.work == noWork"),
		"a failed start counts":                  never("f.start == startFailed"),
		"a late start ignores a signal":          never("f.start == startedLate && f.mustExit"),
		"a late start counts":                    never("f.start == startedLate"),
		"each command starts again":              never("stopped && f.noRerun"),
		"an unkillable command ignores a loss":   row("f.termEnded || f.signalled", "f.signalled"),
		"an unkillable command ignores a signal": row("f.termEnded || f.signalled", "f.termEnded"),
		"no command starts again":                never("stopped"),
		"the app never fails":                    never("f.code != 0 && !f.mustExit"),
		"a failure after a signal counts":        never("f.code != 0"),
		"cut work counts":                        never("f.work == workCut"),
		"each command is recorded":               never("!f.scheduled"),
		"a former holder records":                never("f.termEnded"),
		"a signalled run is recorded":            never("f.signalled"),
		"no run awaits a deletion":               never("f.mayBeSignalled"),
	}
}

func TestMutantsFit(t *testing.T) { mutants().Overlay(t) }

func TestMutantsDie(t *testing.T) {
	if !*runMutants {
		t.Skip("runs with -mutants: it builds this package again")
	}
	program := mutants().Build(t, ".")
	for name := range mutants() {
		out, _ := program.Run(t.Context(), name, "-test.run=^TestStories$") // it fails if it kills the mutant
		if !bytes.Contains(out, []byte("--- FAIL: TestStories")) {
			t.Errorf("%s: no story fails: add one\n%.500s", name, out)
		}
	}
}
