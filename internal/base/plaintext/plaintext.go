// Package plaintext makes text from outside safe for a terminal and a log.
package plaintext

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape returns s as one line without commands for a terminal. It writes invisible characters and
// invalid bytes as Go does, such as \n and \x1b. A second call changes nothing.
func Escape(s string) string {
	if isVisible(s) {
		return s
	}
	var b strings.Builder
	for s != "" {
		_, size := utf8.DecodeRuneInString(s)
		character := s[:size]
		if !isVisible(character) {
			character = strings.Trim(strconv.Quote(character), `"`)
		}
		b.WriteString(character)
		s = s[size:]
	}
	return b.String()
}

func isVisible(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsGraphic(r) })
}
