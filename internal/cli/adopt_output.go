package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/cli/adopt"
)

// textWidth is the number of columns for prose. A command stays in one line, for copying.
const textWidth = 100

// adoption is the output of podlease adopt.
type adoption struct{ adopt.Plan }

func (a adoption) writeTable(w io.Writer) error {
	name := strings.TrimPrefix(a.Namespace+"/"+a.Name, "/")
	writeWrapped(w, "", "  ", fmt.Sprintf("%s %s: mode %s, because %s.", a.Kind, name, cmp.Or(a.Mode, "none"), a.Why))
	for _, other := range a.Alternatives {
		fmt.Fprintf(w, "  --mode %-6s  if %s\n", other.Mode, other.If)
	}
	if a.Gain != "" {
		fmt.Fprintln(w)
		writeWrapped(w, "", "  ", "You gain "+a.GainText+".")
	}
	a.writeParts(w)
	if len(a.Annotations) > 0 {
		if err := writeYAML(w, "The annotations, as a patch:", a.Patch); err != nil {
			return err
		}
		const values = "As values of a Helm chart, which may nest this key or have another one (see helm show values):"
		if err := writeYAML(w, values, adopt.Tree{"podAnnotations": a.Annotations}); err != nil {
			return err
		}
	}
	writeList(w, "Warnings:", a.Warnings)
	writeList(w, "Solve this first, and run adopt again for the steps:", a.Blockers)
	switch {
	case len(a.Steps) > 0:
		fmt.Fprintln(w, "\nSteps, in this order. Stop if a command fails. Nothing has been changed yet.")
	case len(a.Blockers) == 0:
		fmt.Fprintln(w, "\nThere is nothing to add.")
	}
	writeSteps(w, a.Steps)
	if len(a.WayBack) > 0 {
		fmt.Fprintln(w, "\nThe way back. Keep it, because adopt cannot know it after the steps.")
	}
	writeSteps(w, a.WayBack)
	return nil
}

func writeSteps(w io.Writer, steps []adopt.Step) {
	const indent = "     "
	for n, step := range steps {
		writeWrapped(w, fmt.Sprintf("%3d. ", n+1), indent, step.Text)
		if step.Helm != "" {
			writeWrapped(w, indent, indent, "With Helm: "+step.Helm)
		}
		for _, command := range step.Commands {
			fmt.Fprintf(w, "%s  %s\n", indent, command)
		}
	}
}

func (a adoption) writeParts(w io.Writer) {
	var items, acceptable []string
	open, hopeless := false, false
	for _, part := range a.Parts {
		item := part.Name
		if part.Accepted {
			item += " (accepted)"
		}
		items, acceptable = append(items, item+": "+part.Effect), append(acceptable, part.Name)
		open, hopeless = open || !part.Accepted, hopeless || !part.Acceptable
	}
	writeList(w, "Each standby would have these parts too:", items)
	switch {
	case hopeless:
		fmt.Fprintln(w, "  A standby may not start, so the steps add no replica.")
	case open:
		fmt.Fprintf(w, "  The steps add no replica. If all of this does no harm, run adopt again with:\n    --accept=%s\n",
			plaintext.Escape(strings.Join(acceptable, ",")))
	}
}

func writeYAML(w io.Writer, title string, tree adopt.Tree) error {
	text, err := yaml.Marshal(tree)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "\n%s\n", title)
	for line := range strings.Lines(string(text)) {
		fmt.Fprint(w, "  "+line)
	}
	return nil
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
	line, inCommand := first, false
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
		inCommand = inCommand != (strings.Count(word, "`")%2 == 1)
	}
	fmt.Fprintln(w, line)
}
