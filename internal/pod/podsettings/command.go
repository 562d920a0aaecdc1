package podsettings

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/podlease/podlease/internal/pod/annotations"
)

const maxCommand = 4096

var errCommand = errors.New(`must be a JSON array of strings that begins with the program, such as ` +
	`["/bin/sh", "-c", "a && b"], or words without the special characters of a shell, such as /app --port=80`)

// Command returns the command of podlease.io/command, or nil.
func (s *Set) Command() []string { return ParseCommand(s.Value(annotations.Command)) }

// AppCommand returns a container's own command, or else that of podlease.io/command.
func AppCommand(own []string, annotation string) []string {
	if len(own) > 0 {
		return own
	}
	return ParseCommand(annotation)
}

func checkCommand(v string) error {
	if command := ParseCommand(v); len(command) == 0 || command[0] == "" {
		return errCommand
	}
	return nil
}

// ParseCommand returns nil for a wrong value. It accepts plain words, because helm --set makes JSON
// hard to write. No shell reads these words, so it refuses text that a shell would change.
func ParseCommand(v string) []string {
	var list []*string
	if json.Unmarshal([]byte(v), &list) != nil {
		if strings.ContainsAny(strings.TrimSpace(v), "[]{}()<>|&;$`\\\"'*?~#\n\x00") {
			return nil
		}
		return strings.Fields(v)
	}
	var command []string
	for _, word := range list {
		if word == nil || strings.ContainsRune(*word, 0) {
			return nil
		}
		command = append(command, *word)
	}
	return command
}
