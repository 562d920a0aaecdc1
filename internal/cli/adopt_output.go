package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/cli/adopt"
)

// textWidth is the number of columns for prose. A command stays in one line, for copying.
const textWidth = 100

// adoption is the output of podlease adopt.
type adoption struct{ adopt.Plan }

// writeTable prints the plan as text for people. It has that name for [tabler].
func (a adoption) writeTable(w io.Writer) error {
	a.writeMode(w)
	if a.Gain != "" {
		writeWrapped(w, "", "  ", "You gain "+a.GainText+".")
	}
	a.writeParts(w)
	writeList(w, "Warnings:", a.Warnings)

	stepsLackAnnotations := len(a.Blockers) > 0 || (a.Kind == "Job" && a.Helm == nil)
	if stepsLackAnnotations && len(a.Annotations) > 0 {
		fmt.Fprintln(w, "\nThe annotations of the Pod template:")
		if err := writeYAML(w, "  ", a.Annotations); err != nil {
			return err
		}
	}

	writeList(w, "Solve this first, and run adopt again for the steps:", a.Blockers)
	if len(a.Steps)+len(a.Optional)+len(a.Blockers) == 0 {
		fmt.Fprintln(w, "\nThere is nothing to add.")
	}

	steps := "Steps, in this order. Stop if a command fails. Nothing has been changed yet."
	optional := "Optional, afterwards:"
	back := "The way back. Keep it, because adopt cannot know it after the steps."
	if a.Helm != nil {
		steps += "\nSet CHART and VERSION as in your last upgrade, and VALUES to the file of all your values."
		if a.Helm.Release == "" {
			steps += "\nSet RELEASE to the name of the release."
		}
		optional = "Optional, if the chart has such values. Add them to " + adopt.ValuesFile + ", and upgrade."
		back = "The way back:"
	}
	return errors.Join(writeSteps(w, steps, a.Steps), writeSteps(w, optional, a.Optional), writeSteps(w, back, a.WayBack))
}

// writeMode keeps a short reason in one line, because scripts look for "already uses podlease".
func (a adoption) writeMode(w io.Writer) {
	name := strings.TrimPrefix(a.Namespace+"/"+a.Name, "/")
	mode := fmt.Sprintf("%s %s: mode %s,", a.Kind, name, cmp.Or(a.Mode, "none"))
	why := "because " + a.Why + "."
	if len(mode)+1+len(why) <= textWidth {
		writeWrapped(w, "", "  ", mode+" "+why)
	} else {
		fmt.Fprintln(w, plaintext.Escape(mode))
		writeWrapped(w, "  ", "  ", why)
	}
	for _, other := range a.Alternatives {
		fmt.Fprintf(w, "  --mode %-6s  if %s\n", other.Mode, other.If)
	}
}

func writeSteps(w io.Writer, title string, steps []adopt.Step) error {
	const indent, code = "     ", "       "
	if len(steps) > 0 {
		fmt.Fprintf(w, "\n%s\n", title)
	}
	for n, step := range steps {
		writeWrapped(w, fmt.Sprintf("%3d. ", n+1), indent, strings.TrimSpace(step.Text+" "+step.Helm))
		if err := writeValues(w, code, step.Values); err != nil {
			return err
		}
		for _, command := range step.Commands {
			fmt.Fprintln(w, code+command)
		}
	}
	return nil
}

// writeValues prints each value in one line, except the annotations. As a YAML block, an
// anti-affinity alone would need eleven lines.
func writeValues(w io.Writer, indent string, values adopt.Tree) error {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if key == adopt.AnnotationsValue {
			continue
		}
		line, err := json.Marshal(values[key])
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s%s: %s\n", indent, key, line)
	}
	if annotations, ok := values[adopt.AnnotationsValue]; ok {
		return writeYAML(w, indent, adopt.Tree{adopt.AnnotationsValue: annotations})
	}
	return nil
}

// writeParts lists what each standby would have too and may do harm, such as a volume. It also says
// whether --accept would let the steps add a standby.
func (a adoption) writeParts(w io.Writer) {
	var items, acceptable []string
	var refused, unaccepted, blocksStandby bool
	for _, part := range a.Parts {
		item := part.Name
		if part.Accepted {
			item += " (accepted)"
		}
		item += ": " + part.Effect
		if part.Remedy != "" && !part.Accepted {
			item += ": " + part.Remedy
			refused = true
		}
		items = append(items, item)
		if part.Acceptable {
			acceptable = append(acceptable, part.Name)
		}
		unaccepted = unaccepted || !part.Accepted
		blocksStandby = blocksStandby || !part.Acceptable
	}
	writeList(w, "Each standby would have these parts too:", items)
	switch {
	case refused:
		fmt.Fprintf(w, "  If a standby with these parts does no harm, run adopt again with:\n    --accept=%s\n",
			plaintext.Escape(strings.Join(acceptable, ",")))
	case blocksStandby:
		fmt.Fprintln(w, "  A standby may not start, so the steps add no replica.")
	case unaccepted:
		fmt.Fprintf(w, "  The steps add no replica. If all of this does no harm, run adopt again with:\n    --accept=%s\n",
			plaintext.Escape(strings.Join(acceptable, ",")))
	}
}

func writeYAML[T any](w io.Writer, indent string, value T) error {
	text, err := yaml.Marshal(value)
	for line := range strings.Lines(string(text)) {
		fmt.Fprint(w, indent+line)
	}
	return err
}

func writeList(w io.Writer, title string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(w, "\n%s\n", title)
	}
	for _, item := range items {
		writeWrapped(w, "  - ", "    ", item)
	}
}

// writeWrapped breaks no line between backticks, which enclose a command.
func writeWrapped(w io.Writer, first, indent, text string) {
	line := first
	inCommand := false
	for n, word := range strings.Split(plaintext.Escape(text), " ") {
		switch {
		case n == 0:
		case len(line)+1+len(word) > textWidth && !inCommand:
			fmt.Fprintln(w, line)
			line = indent
		default:
			line += " "
		}
		line += word
		if strings.Count(word, "`")%2 == 1 {
			inCommand = !inCommand
		}
	}
	fmt.Fprintln(w, line)
}
