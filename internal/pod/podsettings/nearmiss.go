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

// Means reports whether a name is the key, or a misspelling of it, such as podlease/mode. No other
// key of podlease may be more similar.
func Means(name, key string) bool {
	if len(name) > maxKey {
		return false
	}
	written := letters(name)
	typos := levenshtein.ComputeDistance(written, letters(key))
	return typos <= mostTypos && !slices.ContainsFunc(table, func(k Key) bool {
		return levenshtein.ComputeDistance(written, letters(k.Name)) < typos
	})
}
