// Package mutation lets a test run the go command on a changed copy of the source.
package mutation

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// Edit replaces a text in a file. The text must occur exactly once.
type Edit struct{ File, Old, New string }

func (e Edit) apply(text string) (string, error) {
	if n := strings.Count(text, e.Old); n != 1 {
		return "", fmt.Errorf("%s contains this text %d times, want once: update the table of mutants\n%s", e.File, n, e.Old)
	}
	return strings.Replace(text, e.Old, e.New, 1), nil
}

// Overlay writes the changed files to dir, and returns the file for the flag -overlay of the go
// command. replaced has further entries of that file, by absolute path. It may be nil.
func Overlay(dir string, replaced map[string]string, edits ...Edit) (string, error) {
	replace := map[string]string{}
	maps.Copy(replace, replaced)
	for i, e := range edits {
		path, err := filepath.Abs(e.File)
		if err != nil {
			return "", err
		}
		source := path
		if replace[path] != "" {
			source = replace[path] // a second edit of the file
		}
		text, err := os.ReadFile(source)
		if err != nil {
			return "", err
		}

		broken, err := e.apply(string(text))
		if err != nil {
			return "", err
		}
		replace[path] = filepath.Join(dir, fmt.Sprintf("%d-%s", i, filepath.Base(e.File)))
		if err := os.WriteFile(replace[path], []byte(broken), 0o600); err != nil {
			return "", err
		}
	}

	content, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, content, 0o600)
}
