package advice

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// startsNext matches the words after which a program follows: those of a shell, and launchers.
var startsNext = regexp.MustCompile(`^(--|-[a-z]*c|&&|exec|.*;|.*\.sh|(.*/)?(env|tini|dumb-init|.*entrypoint))$`)

// ProcessOne returns the program of s6-overlay or systemd, if a command starts one.
func ProcessOne(command []string) string {
	words := strings.Fields(strings.ReplaceAll(strings.Join(command, " "), "\n", "; "))
	for n, word := range words {
		program := strings.TrimSuffix(word, ";")
		if (n == 0 || startsNext.MatchString(words[n-1])) &&
			(program == "/init" || strings.HasSuffix(program, "/sbin/init") || path.Base(program) == "systemd") {
			return program
		}
	}
	return ""
}

// needsProcessOne is only a hint, because another program may have such a name.
func (w Workload) needsProcessOne(Cluster) []podplan.Finding {
	if !w.Exec || w.App == nil {
		return nil
	}
	command := podsettings.AppCommand(w.App.Command, w.Pod.Annotations[annotations.Command])
	program := ProcessOne(slices.Concat(command, w.App.Args))
	if program == "" {
		return nil
	}
	return found("give the app's own program in the container's command and args",
		"container %q starts %s, which usually must be process 1, and fails under podlease", w.App.Name, program)
}
