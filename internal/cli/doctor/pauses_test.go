package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestDoctorFindsAPauseThatEndedOnlyOnThePods(t *testing.T) {
	for name, tc := range map[string]struct {
		lockPaused, paused string
		warnings           int
	}{
		"an older tool has resumed the Pods": {"true", "false", 1},
		"a user has removed the annotation":  {"true", "", 1},
		"the pause has just begun":           {"true", "true", 0},
		"the pause has ended":                {"", "false", 0},
	} {
		s := newShop()
		for _, c := range s.members {
			c.Annotations[annotations.LockPaused], c.Annotations[annotations.Paused] = tc.lockPaused, tc.paused
		}
		s.check(t.Context(), "pauses", s.pauses)
		got := fmt.Sprint(s.result.checks)
		if strings.Count(got, "podlease resume --namespace shop shop/web") != tc.warnings {
			t.Errorf("%s: got %s, want %d warnings", name, got, tc.warnings)
		}
	}
}
