package cli

import (
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cli/redischeck"
)

func TestDoctorPrintsAdviceThatKeepsTheVerdictAsANote(t *testing.T) {
	d := diagnosis{redischeck.Diagnosis{Verdict: redischeck.Fit}}
	d.Add(redischeck.Check{Name: "roles", Verdict: redischeck.Fit, Found: "one holder"})
	d.Add(redischeck.Check{Name: "zones", Verdict: redischeck.Fit, Found: "one zone", Advice: "add two"})
	d.Add(redischeck.Check{Name: "probe", Verdict: redischeck.Fit, Found: "none: add one", Docs: "runbook.md"})
	const want = `  ok    roles  one holder
  note  zones  one zone
      → add two
  note  probe  none: add one
      → runbook.md
verdict: ok
`
	var got strings.Builder
	if err := d.writeTable(&got); err != nil || got.String() != want {
		t.Errorf("doctor prints\n%s(%v), want\n%s", &got, err, want)
	}
}
