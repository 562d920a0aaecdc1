package advice

import (
	"path"
	"regexp"
	"strings"

	"github.com/podlease/podlease/internal/admission/podplan"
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
	program := ProcessOne(w.command())
	if program == "" {
		return nil
	}
	return found("give the app's own program in the container's command and args",
		"container %q starts %s, which usually must be process 1, and fails under podlease", w.App.Name, program)
}
