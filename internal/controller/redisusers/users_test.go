package redisusers

import (
	"slices"
	"strings"
	"testing"
)

var keys = Keys{Present: []byte("present"), Previous: []byte("previous")}

func TestTheFileHasNoPasswords(t *testing.T) {
	file := string(Locks{Prefix: "team:"}.Users(keys, []string{"shop"}).File())
	if !strings.HasPrefix(file, "user default off ") {
		t.Errorf("clients without a password can log in:\n%s", file)
	}
	for _, name := range []string{Controller, Operator, NameFor("shop")} {
		if !strings.Contains(file, "user "+name+" on #") {
			t.Errorf("the file lacks user %s:\n%s", name, file)
		}
		for _, password := range keys.passwords(name) {
			if strings.Contains(file, password) {
				t.Errorf("the file has a password of %s:\n%s", name, file)
			}
		}
	}
}

func TestNamespacesCannotHaveTheUsersOfPodlease(t *testing.T) {
	namespaces := []string{"controller", "default", "operator"}
	users := Locks{Prefix: DefaultPrefix}.Users(keys, namespaces)
	if len(users) != 2+len(namespaces) {
		t.Errorf("%d users, want 2 and one for each namespace: %v", len(users), users)
	}
	if got := Namespaces(users.File()); !slices.Equal(got, namespaces) {
		t.Errorf("the file has users for namespaces %q, want %q", got, namespaces)
	}
}

func TestEachUserHasItsOwnPassword(t *testing.T) {
	seen := map[string]string{}
	for _, user := range []string{Controller, Operator, NameFor("shop"), NameFor("web")} {
		for _, password := range keys.passwords(user) {
			if other, twice := seen[password]; twice || len(password) < 40 {
				t.Errorf("password %q of %s, and of %q", password, user, other)
			}
			seen[password] = user
		}
	}
}

func TestSizeIncludesBothPasswordsOfARotation(t *testing.T) {
	locks := Locks{Prefix: DefaultPrefix, Shared: true}
	without, with := locks.Users(keys, nil).File(), locks.Users(keys, []string{"shop"}).File()
	if got, want := locks.Size("shop"), len(with)-len(without); got != want {
		t.Errorf("size %d, want %d", got, want)
	}
}
