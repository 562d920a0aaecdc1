package docs_test

import (
	"path/filepath"
	"regexp"
	"testing"
)

// podlease doctor prints the address of the section.
func TestEachProblemOfTheDoctorHasASectionInTheRunbook(t *testing.T) {
	sections := anchors(read(t, root+"/docs/runbook.md"))
	files, _ := filepath.Glob(root + "/internal/cli/doctor/*.go")
	constant, problems := regexp.MustCompile(`\w +problem = "(.*)"`), 0
	for _, file := range files {
		for _, m := range constant.FindAllStringSubmatch(read(t, file), -1) {
			problems++
			if !sections[m[1]] {
				t.Errorf("docs/runbook.md has no section #%s", m[1])
			}
		}
	}
	if problems < 25 {
		t.Errorf("found %d problems, want at least 25", problems)
	}
}
