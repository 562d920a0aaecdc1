package advice

import (
	"regexp"
	"slices"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// command returns all words that podlease exec runs, or nil.
func (w Workload) command() []string {
	if !w.Exec || w.App == nil {
		return nil
	}
	return slices.Concat(podsettings.AppCommand(w.App.Command, w.Pod.Annotations[annotations.Command]), w.App.Args)
}

// assignment matches the start of a word with which a shell sets a variable.
var assignment = regexp.MustCompile(`^[A-Za-z_]\w*=`)

// variableAsProgram finds a command such as "FOO=1 /app". It omits the value, which may be a secret.
func (w Workload) variableAsProgram(Cluster) []podplan.Finding {
	command := w.command()
	if len(command) == 0 || !assignment.MatchString(command[0]) {
		return nil
	}
	return found("move the variable to the container's env",
		"the command begins with %s, but no shell reads it, so container %q exits with code 127",
		assignment.FindString(command[0]), w.App.Name)
}
