package redischeck

import "testing"

func TestOnlyASecondChangeOfTheRunIDProvesSeveralServers(t *testing.T) {
	for name, tc := range map[string]struct {
		runIDs []string
		want   int
	}{
		"the user may not run INFO":          {[]string{"", "", ""}, 1},
		"some replies are missing":           {[]string{"a", "", "a", "", "a"}, 1},
		"the server restarts":                {[]string{"a", "a", "", "b", "b"}, 1},
		"the first server answers again":     {[]string{"a", "a", "b", "a", "a", "b"}, 2},
		"three servers answer in their turn": {[]string{"a", "b", "c"}, 3},
	} {
		if got := countServers(tc.runIDs); got != tc.want {
			t.Errorf("%s: got %d servers for %q, want %d", name, got, tc.runIDs, tc.want)
		}
	}
}
