package injection_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/admission/injection"
)

func TestEachNodeGetsItsOwnKeysOfTheSecret(t *testing.T) {
	r := injection.Inject(pod(), request, settings().WithQuorum("default", injection.QuorumSettings{
		Nodes: []string{"rediss://A.example:1/2", "b:1", "b:2", "[::1]:1", "c:1"},
		SecretKeys: injection.SecretKeys(map[string][]byte{
			"password": nil, "a.example.ca.crt": nil, "b.password": nil, "b_2.password": nil, "__1.username": nil,
			"typo.password": nil, "notes": nil,
		}),
	}))
	got := slices.DeleteFunc(sidecar(t, r.Pod).Args, func(arg string) bool { return !strings.Contains(arg, "/redis/") })
	want := []string{
		"--username-file=[::1]:1=/etc/podlease/redis/__1.username",
		"--password-file=/etc/podlease/redis/password",
		"--password-file=b:1=/etc/podlease/redis/b.password",
		"--password-file=b:2=/etc/podlease/redis/b_2.password",
		"--tls-ca-file=a.example:1/2=/etc/podlease/redis/a.example.ca.crt",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if strings.Count(strings.Join(r.Warnings, "\n"), "typo.password") != 1 {
		t.Errorf("warnings %q, want one about typo.password", r.Warnings)
	}
}

func TestALargeSecretHasFewKeysInTheCache(t *testing.T) {
	data := map[string][]byte{"password": nil}
	for i := range 1000 {
		data[fmt.Sprint(i, ".password")] = nil
	}
	if keys := injection.SecretKeys(data); len(keys) > 100 || !slices.Contains(keys, "password") {
		t.Errorf("got %q, want at most 100 keys, with password", keys)
	}
}
