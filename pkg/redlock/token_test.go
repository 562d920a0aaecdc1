package redlock

import (
	"strings"
	"testing"
	"time"
)

func TestParseTokenReadsBothForms(t *testing.T) {
	for rest, want := range map[string]string{
		"shop/a": "shop/a", "": "", "host:8080": "host:8080", "fd00::1": "fd00::1", "599a6899": "599a6899",
		"frontend:1": "frontend:1", "599A6899:a": "599A6899:a",
		"599a6899:old": "old", "599a6899:": "", "599a6899:host:8080": "host:8080", "599a6899:deadbeef:1": "deadbeef:1",
	} {
		got, ok := ParseToken(strings.Repeat("0", 32) + ":1:10000:3:" + rest)
		if !ok || got.Identity != want || got.TTL != 10*time.Second || got.Nodes != 3 {
			t.Errorf("a token that ends with %q gives %+v, want the identity %q", rest, got, want)
		}
	}
}

func TestEveryIdentitySurvivesItsToken(t *testing.T) {
	for _, identity := range []string{"", "a", ":", "host:8080", "deadbeef", "deadbeef:1", "00000000:deadbeef:"} {
		token := strings.Repeat("0", 32) + TokenInfo{Identity: identity, TTL: time.Second, Nodes: 3}.suffix()
		if got, ok := ParseToken(token); !ok || got.Identity != identity {
			t.Errorf("token %s gives the identity %q, want %q", token, got.Identity, identity)
		}
	}
}
