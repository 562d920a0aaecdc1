package admission_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/podlease/podlease/internal/testkit/release"
)

var (
	newRefusals = flag.Bool("new-refusals", false, "print the set-ups that only the last release accepts")
	answering   = flag.Bool("answer", false, "read choices, and print whether the webhook accepts each")
)

// anyWorkload draws a new workload, sometimes with a long script.
func anyWorkload(t *trial) world {
	w := generate(t).withMode(t).build()
	if t.pick("script", append(make([]string, 40), "long")...) != "" {
		return w.withScript(t)
	}
	return w
}

// TestAnswer runs in the tree of the last release, for TestNewRefusals.
func TestAnswer(t *testing.T) {
	if !*answering {
		t.Skip("TestNewRefusals runs this")
	}
	questions, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for given := (choices{}); questions.Decode(&given) == nil; given = (choices{}) {
		accepted := anyWorkload(&trial{given: given, drawn: choices{}}).create().refusal == ""
		must(0, answers.Encode(accepted))
	}
}

// lastRelease builds this package with the last release's code, and returns a function that asks its webhook.
func lastRelease(t *testing.T) (accepts func(choices) bool) {
	t.Helper()
	tree := must(release.Last().Checkout(t.Context()))
	folder := tree.Path("build/admission")
	must(0, os.RemoveAll(folder))
	must(0, os.CopyFS(folder, os.DirFS(".")))
	program := filepath.Join(t.TempDir(), "admission.test")
	must(tree.Run(t.Context(), "go", "test", "-c", "-vet=off", "-o", program, "./build/admission"))

	cmd := exec.CommandContext(t.Context(), program, "-test.run=^TestAnswer$", "-answer")
	cmd.Stderr = os.Stderr
	questions, answers := json.NewEncoder(must(cmd.StdinPipe())), json.NewDecoder(must(cmd.StdoutPipe()))
	must(0, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	return func(c choices) (accepted bool) {
		must(0, questions.Encode(c))
		must(0, answers.Decode(&accepted))
		return accepted
	}
}

// TestNewRefusals prints the smallest set-ups that need an upgrade step, or show a regression. A person
// judges them before a release, so it never fails.
func TestNewRefusals(t *testing.T) {
	if !*newRefusals {
		t.Skip("make new-refusals runs this")
	}
	acceptedBefore := lastRelease(t)
	p := property(func(t *trial) {
		if refusal := anyWorkload(t).create().refusal; refusal != "" && acceptedBefore(t.drawn) {
			t.fail("new refusal", "%s", problemsOf(refusal)[0].text)
		}
	})

	var printed []*trial
	for number := range 1000 * *factor {
		one := p.draw(number)
		explains := func(known *trial) bool { return one.drawn.includes(known.drawn.String()) }
		if one.fault == "" || slices.ContainsFunc(printed, explains) {
			continue
		}
		one = p.shrink(one)
		printed = append(printed, one)
		fmt.Printf("%v\n    %.200s\n", one.drawn, one.detail)
	}
}
