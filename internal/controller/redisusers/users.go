// Package redisusers manages the users of the Redis nodes that podlease deploys. Each namespace has
// its own user, which can access only the locks of that namespace. podlease derives all passwords
// from one key. The controller's own user also copies the records of scheduled runs between nodes.
package redisusers

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/lease/naming"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// Users of podlease itself.
const (
	Controller = "controller" // may manage users, and copy the records of runs
	Operator   = "operator"   // may read all locks
)

// namespacePrefix is the prefix of the names of the namespaces' users. podlease's own users have no
// such prefix.
const namespacePrefix = "ns."

// DefaultPrefix is the prefix of all keys and channels of a quorum that does not set another one.
const DefaultPrefix = "podlease:"

// Commands on Redis 7.0 and later. A sidecar needs all of its commands.
const (
	sidecarCommands = "+evalsha +eval +script|load +get +set +pexpire +pttl +del +publish +subscribe +unsubscribe " +
		"+ping +hello +time +info +client|id +client|setname"
	operatorCommands   = "+evalsha +eval +script|load +get +pttl +scan +ping +hello +time +info +client|id +client|setname"
	controllerCommands = "+acl|setuser +acl|deluser +acl|users +info +eval_ro +scan +strlen +pttl +get +set"
)

// doctorLocks is the prefix of the locks that podlease doctor acquires.
const doctorLocks = "podlease-doctor/"

// Keys are the secrets from which podlease derives the passwords.
type Keys struct {
	Present []byte
	// Previous is not empty during a rotation. The nodes then accept two passwords for each user.
	Previous []byte
}

// Equal reports whether the passwords are the same.
func (k Keys) Equal(other Keys) bool {
	return hmac.Equal(k.Present, other.Present) && hmac.Equal(k.Previous, other.Previous)
}

// Password returns the present password of a user.
func (k Keys) Password(user string) string { return password(k.Present, user) }

// passwords returns the passwords that the nodes accept. The present password is the first.
func (k Keys) passwords(user string) []string {
	if len(k.Previous) == 0 {
		return []string{password(k.Present, user)}
	}
	return []string{password(k.Present, user), password(k.Previous, user)}
}

func password(key []byte, user string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(user))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// NameFor returns the name of a namespace's user.
func NameFor(namespace string) string { return namespacePrefix + namespace }

// Locks configures which locks the users of a quorum can access.
type Locks struct {
	// Prefix is the prefix of all keys and channels. It must not contain special characters of
	// Redis patterns.
	Prefix string
	// Shared gives all users access to the locks that namespaces share.
	Shared bool
}

// Users has the ACL rules of each user. The keys are the names of the users.
type Users map[string]string

// Users returns podlease's own users and the users of the namespaces.
func (l Locks) Users(keys Keys, namespaces []string) Users {
	users := Users{
		Controller: rules(keys, Controller, "~"+l.records()+" "+controllerCommands),
		// A user must have the right to write a key that a script gets, even if the script only
		// reads it.
		Operator: rules(keys, Operator, "~"+l.Prefix+"* "+operatorCommands+
			" ("+l.access(doctorLocks)+" "+sidecarCommands+")"),
	}
	for _, namespace := range namespaces {
		name := NameFor(namespace)
		users[name] = rules(keys, name, l.rights(namespace))
	}
	return users
}

// rights returns the rights of a namespace's user.
func (l Locks) rights(namespace string) string {
	rights := l.access(namespace+"/") + " " + sidecarCommands
	if l.Shared {
		rights = l.access(annotations.SharedLocks) + " " + rights
	}
	return rights
}

// rules returns the ACL rules of a user: its passwords as hashes, and its rights.
func rules(keys Keys, name, rights string) string {
	var out strings.Builder
	out.WriteString("on ")
	for _, p := range keys.passwords(name) {
		hash := sha256.Sum256([]byte(p))
		out.WriteString("#" + hex.EncodeToString(hash[:]) + " ")
	}
	out.WriteString(rights)
	return out.String()
}

// access returns the right to use the locks whose names have a prefix. It covers their keys and
// channels.
func (l Locks) access(prefix string) string {
	pattern := l.Prefix + prefix + "*"
	return "~" + pattern + " &" + pattern
}

// records returns the pattern for the records of all runs. No other key of a Pod's lock matches it,
// because the name of such a lock has no colon.
func (l Locks) records() string { return l.Prefix + "*" + naming.RunInfix + "*" }

// File returns the file of users for the nodes. It has only hashes of passwords. Its default user
// is off, so clients cannot log in without a password.
func (u Users) File() []byte {
	var file strings.Builder
	// Before 8.6, Redis replays the writes of a script from its disk as this user. Without these rights,
	// a restart would lose the fencing counters and the records of runs.
	file.WriteString("user default off ~* +@write +select\n")
	for _, name := range slices.Sorted(maps.Keys(u)) {
		file.WriteString(line(name, u[name]))
	}
	return []byte(file.String())
}

func line(name, rules string) string { return "user " + name + " " + rules + "\n" }

// Size returns how many bytes a namespace needs in the file during a rotation of the passwords.
func (l Locks) Size(namespace string) int {
	name := NameFor(namespace)
	anyKey := make([]byte, sha256.Size) // a short key would panic with GODEBUG=fips140=only
	duringRotation := Keys{Present: anyKey, Previous: anyKey}
	return len(line(name, rules(duringRotation, name, l.rights(namespace))))
}

// Namespaces returns the namespaces that have a user in the file.
func Namespaces(file []byte) []string {
	var out []string
	for line := range strings.Lines(string(file)) {
		if rest, ok := strings.CutPrefix(line, "user "+namespacePrefix); ok {
			namespace, _, _ := strings.Cut(rest, " ")
			out = append(out, namespace)
		}
	}
	return out
}
