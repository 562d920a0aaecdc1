package settings_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

// logWith returns what a logger with these flags writes: one line of each level.
func logWith(t *testing.T, args ...string) string {
	t.Helper()
	l, f := settings.Logging{}, settings.NewFlags("test")
	l.AddFlags(f)
	if err := f.Parse(args, nil); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	log := l.Logger(&out)
	log.V(1).Info("details", "n", 1)
	log.Info("started", "lock", "orders")
	logging.Warn(log.WithValues("lock", "orders"), "one node", "nodes", 1)
	log.Error(errors.New("refused"), "not published")
	return out.String()
}

func TestLogLevelHidesLowerLevels(t *testing.T) {
	for level, want := range map[string]int{"debug": 4, "info": 3, "warning": 2, "error": 1} {
		if got := strings.Count(logWith(t, "--log-level="+level), "\n"); got != want {
			t.Errorf("--log-level=%s: %d lines, want %d", level, got, want)
		}
	}
}

func TestLogFormats(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(logWith(t, "--log-level=debug")), "\n")
	for i, want := range []string{"debug", "info", "warning", "error"} {
		var line struct{ Level, Msg, Time string }
		if err := json.Unmarshal([]byte(lines[i]), &line); err != nil || line.Level != want || line.Time == "" {
			t.Errorf("line %s: level %q, error %v, want the level %q and a time", lines[i], line.Level, err, want)
		}
	}
	if text := logWith(t, "--log-format=text"); !strings.Contains(text, "level=info msg=started lock=orders\n") {
		t.Errorf("text %q, want level, msg and lock as key=value", text)
	}
	if text := logWith(t, "--log-format=text"); !strings.Contains(text, `msg="one node" lock=orders nodes=1`) {
		t.Errorf("text %q, want a warning with the values of its logger", text)
	}
}
