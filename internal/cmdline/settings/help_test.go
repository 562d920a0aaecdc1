package settings_test

import (
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cmdline/settings"
)

func TestHelpShowsASwitchWithAValueOnlyToTurnItOff(t *testing.T) {
	f := settings.NewFlags("test")
	f.Bool(new(bool), false, settings.Flag{Name: "once", Usage: "stop after one run"})
	f.Bool(new(bool), true, settings.Flag{Name: "colour", Usage: "print in colour"})
	var help strings.Builder
	f.WriteHelp(&help)

	const want = `  --once
        stop after one run
        default: false; environment: PODLEASE_ONCE
  --colour
        print in colour
        to turn it off: --colour=false
        default: true; environment: PODLEASE_COLOUR
`
	if !strings.HasPrefix(help.String(), want) {
		t.Errorf("the help is\n%s\nwant it to begin with\n%s", &help, want)
	}
}
