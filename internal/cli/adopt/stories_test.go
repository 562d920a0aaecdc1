package adopt_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/cli/adopt"
	"github.com/podlease/podlease/internal/cli/manifest"
)

// factsOf reads a manifest that begins with the workload. Its image has no settings.
func factsOf(t *testing.T, text string) adopt.Facts {
	t.Helper()
	objects, err := manifest.Read(strings.NewReader(text))
	if err != nil || len(objects) == 0 {
		t.Fatalf("read the manifest: %v\n%s", err, text)
	}
	return adopt.Facts{Workload: objects[0], Beside: objects, Image: []adopt.ImageConfig{{}}}
}

// TestStories runs the files in testdata; -rewrite updates them. Their commands are:
//
//	given   a manifest that begins with the workload
//	image   the configurations in the registry
//	adopt   [mode=…] [container=…] [command=…] [stop-signal=…] [first-rollout=…]
//	        [accept=(part, …)] [files] [check] [only=(topic, …)]
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var facts adopt.Facts
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "given":
				facts = factsOf(t, d.Input)
			case "image":
				facts.Image, facts.ImageError = nil, errors.New("no such image")
				if err := yaml.UnmarshalStrict([]byte(d.Input), &facts.Image); err != nil {
					t.Fatal(err)
				}
			case "adopt":
				return decide(t, d, facts)
			default:
				t.Fatalf("unknown command %q", d.Cmd)
			}
			return ""
		})
	})
}

func decide(t *testing.T, d *datadriven.TestData, facts adopt.Facts) string {
	t.Helper()
	var wish adopt.Wish
	var only []string
	d.MaybeScanArgs(t, "mode", &wish.Mode)
	d.MaybeScanArgs(t, "container", &wish.Container)
	d.MaybeScanArgs(t, "command", &wish.Command)
	d.MaybeScanArgs(t, "stop-signal", &wish.StopSignal)
	d.MaybeScanArgs(t, "first-rollout", (*string)(&wish.FirstRollout))
	d.MaybeScanArgs(t, "accept", &wish.Accept)
	facts.FromFiles, wish.Check = d.HasArg("files"), d.HasArg("check")
	d.MaybeScanArgs(t, "only", &only)
	var out strings.Builder
	say := func(topic, format string, args ...any) {
		if only == nil || topic == "blocker" || slices.Contains(only, topic) {
			fmt.Fprintf(&out, topic+": "+format+"\n", args...)
		}
	}
	if image, architectures := adopt.ImageToRead(facts, wish); image != "" {
		say("read", "%s for %v", image, architectures)
	}
	plan := adopt.Decide(facts, wish)
	say("why", "%s", plan.Why)
	for _, other := range plan.Alternatives {
		say("or", "%s, if %s", other.Mode, other.If)
	}
	if plan.Gain != "" {
		say("gain", "%s", plan.Gain)
	}
	for _, part := range plan.Parts {
		say("part", "%s: %s", part.Name, part.Effect)
	}
	for _, key := range slices.Sorted(maps.Keys(plan.Annotations)) {
		say("add", "%s: %s", key, plan.Annotations[key])
	}
	for _, text := range plan.Warnings {
		say("warning", "%s", text)
	}
	for _, text := range plan.Blockers {
		say("blocker", "%s", text)
	}
	saySteps := func(topic string, steps []adopt.Step) {
		for _, step := range steps {
			lines := []string{step.Text}
			if step.Values != nil {
				lines = append(lines, string(mustJSON(t, step.Values)))
			}
			say(topic, "%s", strings.Join(append(lines, step.Commands...), "\n  "))
		}
	}
	saySteps("step", plan.Steps)
	saySteps("optional", plan.Optional)
	if only != nil { // most stories are not about it
		saySteps("back", plan.WayBack)
	}
	return out.String()
}
