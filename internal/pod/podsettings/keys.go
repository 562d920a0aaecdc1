package podsettings

import (
	"fmt"
	"strings"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// Author is the writer of a key: a user or podlease. For users' keys, it also says when podlease
// reads them.
type Author string

// Authors of keys.
const (
	// User keys are settings that the webhook reads when Kubernetes creates the Pod.
	User Author = "user"
	// Live keys are settings that the sidecar also reads while the Pod runs.
	Live Author = "live"
	// Podlease keys are written by podlease.
	Podlease Author = "podlease"
)

// Key is one annotation or label of podlease.
type Key struct {
	// Name includes the prefix.
	Name   string
	Author Author
	// Label means that the key can also be a label, or is a label if podlease writes it.
	Label bool
	// Builtin is the value if neither the Pod nor the chart sets one, or empty.
	Builtin string
	// Default, Meaning and Allowed are for people, in Markdown. Default is for keys without Builtin.
	Default string
	Meaning string
	Allowed string
	// Values lists the allowed values if there are only a few.
	Values []string
	// Pattern is a regular expression for the chart's schema. Check is stricter.
	Pattern string
	// Flag is the sidecar's flag that gets the value, or empty. An image that lacks the setting then refuses
	// to start. It would ignore a variable.
	Flag string
	// Chart is the name of the chart value under sidecar that sets the default for all Pods, or empty.
	Chart string

	check     func(string) error
	maxLength int // 0 means maxValue
}

// Short returns the name without the prefix.
func (k Key) Short() string { return strings.TrimPrefix(k.Name, annotations.Prefix) }

// Check returns an error that describes the allowed values, unless the value is allowed.
func (k Key) Check(value string) error {
	switch limit := max(k.maxLength, maxValue); {
	case k.Values != nil:
		return oneOf(k.Values...)(value)
	case k.check == nil:
		return nil
	case len(value) > limit:
		return fmt.Errorf("must have at most %d characters, and has %d", limit, len(value))
	}
	return k.check(value)
}

// Keys returns all keys in the order of the documentation.
func Keys() []Key { return append([]Key(nil), table...) }

// Find returns the key with a name.
func Find(name string) (Key, bool) {
	for _, k := range table {
		if k.Name == name {
			return k, true
		}
	}
	return Key{}, false
}

func mustFind(name string) Key {
	k, ok := Find(name)
	if !ok {
		panic("podsettings: no such key " + name)
	}
	return k
}
