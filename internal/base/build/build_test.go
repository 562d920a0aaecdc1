package build

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

func TestAProgramPrintsTheCommitFromTheLinker(t *testing.T) {
	commit = "0123abc-dirty"
	defer func() { commit = "" }()
	want := regexp.MustCompile(`^podlease dev \(go.+, \w+/\w+, commit 0123abc-dirty\)$`)
	if got := Describe("podlease", "dev"); !want.MatchString(got) {
		t.Errorf("%q, want %v", got, want)
	}
}

// The linker ignores a variable that does not exist.
func TestEachBuildSetsTheCommit(t *testing.T) {
	type here struct{}
	flag := "-X " + reflect.TypeFor[here]().PkgPath() + ".commit="
	for _, file := range []string{"Makefile", "Dockerfile", "hack/release"} {
		if text, err := os.ReadFile("../../../" + file); err != nil || !strings.Contains(string(text), flag) {
			t.Errorf("%s lacks %q; error: %v", file, flag, err)
		}
	}
}
