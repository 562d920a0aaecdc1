package cli

import (
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cli/diagnosis"
)

func TestDoctorPrintsAdviceThatKeepsTheVerdictAsANote(t *testing.T) {
	d := doctorOutput{diagnosis.Report{Verdict: diagnosis.Fit}}
	d.Add(diagnosis.Check{Name: "roles", Verdict: diagnosis.Fit, Found: "one holder"})
	d.Add(diagnosis.Check{Name: "zones", Verdict: diagnosis.Fit, Found: "one zone", Advice: "add two"})
	d.Add(diagnosis.Check{Name: "probe", Verdict: diagnosis.Fit, Found: "none: add one", Docs: "runbook.md"})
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

func TestDoctorPrintsWarningsAfterNotes(t *testing.T) {
	var d doctorOutput
	d.Add(diagnosis.Check{Name: "c", Verdict: diagnosis.Warning},
		diagnosis.Check{Name: "b", Verdict: diagnosis.Fit, Advice: "x"}, diagnosis.Check{Name: "a", Verdict: diagnosis.Fit})
	var got strings.Builder
	err := d.writeTable(&got)
	if want := "ok a note b → x warning c verdict: warning"; strings.Join(strings.Fields(got.String()), " ") != want {
		t.Errorf("doctor prints\n%s(%v), want %s", &got, err, want)
	}
}
