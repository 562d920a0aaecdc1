package admission_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cli/adopt"
	"github.com/podlease/podlease/internal/testkit/release"
)

var (
	newRefusals = flag.Bool("new-refusals", false, "print the set-ups that only one of two releases refuses")
	answering   = flag.Bool("answer", false, "read choices, and print the refusal of each")
)

// anyRefusal draws a question to the webhook or to adopt. It returns the refusal, or an empty string.
func anyRefusal(t *trial) string {
	question := t.pick("question", "create", "create", "release", "annotations", "check", "plan")
	switch question {
	case "release":
		before, after := generate(t).withMode(t).release(t)
		return before.build().apply(after.build(), pickOrder(t)).refusal
	case "annotations":
		stored, next := annotationUpdate(t)
		return stored.review(next, false).refusal
	case "plan":
		wish := adopt.Wish{Mode: t.pick("wish", "", "", "worker", "server")}
		return strings.Join(generate(t).build().plan(wish).Blockers, "\n")
	}

	w := generate(t).withMode(t).build()
	if question == "check" {
		if signal := t.pick("signal", "", "", "TERM", "QUIT"); signal != "" {
			w.template.Annotations["podlease.io/stop-signal"] = signal
		}
		return strings.Join(w.withImage(t).plan(adopt.Wish{Check: true}).Blockers, "\n")
	}
	if t.pick("script", append(make([]string, 40), "long")...) != "" {
		w = w.withScript(t)
	}
	return w.create().refusal
}

// TestAnswer runs in the tree of the last release, for TestNewRefusals.
func TestAnswer(t *testing.T) {
	if !*answering {
		t.Skip("TestNewRefusals runs this")
	}
	questions, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for given := (choices{}); questions.Decode(&given) == nil; given = (choices{}) {
		must(0, answers.Encode(anyRefusal(&trial{given: given, drawn: choices{}})))
	}
}

// lastRelease builds this package with the last release's code, and returns a function that asks it.
func lastRelease(t *testing.T) (refusalOf func(choices) string) {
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
	return func(c choices) (refusal string) {
		must(0, questions.Encode(c))
		must(0, answers.Decode(&refusal))
		return refusal
	}
}

// TestNewRefusals prints the smallest set-ups that only this code refuses, or only the last release. Each
// needs a line in the changelog, or shows a regression. A person judges them, so the test never fails.
func TestNewRefusals(t *testing.T) {
	if !*newRefusals {
		t.Skip("make new-refusals runs this")
	}
	refusalBefore := lastRelease(t)
	p := property(func(t *trial) {
		now := anyRefusal(t)
		switch before := refusalBefore(t.drawn); {
		case before == "" && now != "":
			t.fail("newly refused", "%s", problemsOf(now)[0].text)
		case before != "" && now == "":
			t.fail("no longer refused", "%s", problemsOf(before)[0].text)
		}
	})

	var printed []*trial
	for number := range 1000 * *factor {
		one := p.draw(number)
		explains := func(known *trial) bool {
			sameKind := known.fault == one.fault && known.drawn["question"] == one.drawn["question"]
			return sameKind && one.drawn.includes(known.drawn.String())
		}
		if one.fault == "" || slices.ContainsFunc(printed, explains) {
			continue
		}
		if one = p.shrink(one); slices.ContainsFunc(printed, explains) {
			continue
		}
		printed = append(printed, one)
		fmt.Printf("%s: %v\n    %.200s\n", one.fault, one.drawn, one.detail)
	}
}
