package redact_test

import (
	"testing"

	"github.com/podlease/podlease/internal/base/redact"
)

func TestAddress(t *testing.T) {
	for given, want := range map[string]string{
		"orders":                       "orders",
		"./run":                        "./run",
		"[::1]:70000":                  "[::1]:70000",
		"redis://a:1/x":                "redis://a:1/x",
		"a:1,password=secret,ssl=True": "a:1,…",
		"password=secret":              "password=…",
		"a:1:secret":                   "a:1:…",
		"user:1secret":                 "user:…",
		"redis://a:1?password=secret":  "redis://a:1?…",
		"redis://a:1?password=se@cret": "redis://…",
		"redis://u:se@c/ret@a:1":       "redis://…@a:1",
		"unix:///a?password=secret":    "unix:///a?…",
	} {
		if got := redact.Address(given); got != want {
			t.Errorf("%q: got %q, want %q", given, got, want)
		}
	}
}
