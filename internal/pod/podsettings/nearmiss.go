package podsettings

import (
	"regexp"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
)

// mostTypos allows two swapped letters.
const mostTypos = 2

// punctuation includes the end of a prefix, such as .io/, which people omit or guess.
var punctuation = regexp.MustCompile(`\.[a-z0-9.]+/|[^a-z]`)

func letters(key string) string { return punctuation.ReplaceAllString(strings.ToLower(key), "") }

// Meant returns the one of the keys that a name is or misspells, as podlease/mode does, or an empty
// string. No other key of podlease may be more similar.
func Meant(name string, keys ...string) string {
	if len(name) > maxKey {
		return ""
	}
	written := letters(name)
	for _, key := range keys {
		typos := levenshtein.ComputeDistance(written, letters(key))
		isNearer := func(k Key) bool { return levenshtein.ComputeDistance(written, letters(k.Name)) < typos }
		if typos <= mostTypos && !slices.ContainsFunc(table, isNearer) {
			return key
		}
	}
	return ""
}
