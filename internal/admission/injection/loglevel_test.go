package injection_test

import "testing"

func TestTheLogLevelReachesPodleaseExec(t *testing.T) {
	for own, want := range map[string]string{"": "warning", "env: [{name: PODLEASE_LOG_LEVEL, value: debug}]": "debug"} {
		p := probed(t, own, "mode", "worker", "log-level", "warning")
		if got := env(&p.Spec.Containers[0], "PODLEASE_LOG_LEVEL"); got != want {
			t.Errorf("with %q: the level is %q, want %q", own, got, want)
		}
	}
}
