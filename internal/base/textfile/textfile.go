// Package textfile turns the bytes of a file into text.
package textfile

import (
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns the content of a file as UTF-8, without byte order marks, and without white space
// at both ends. A mark at the start selects the encoding, as for kubectl. Windows PowerShell writes
// UTF-16 with one.
func Decode(content string) string {
	if len(content)%2 == 1 { // an editor may add a newline of one byte to UTF-16
		content = strings.TrimSuffix(content, "\n")
	}
	text, _, _ := transform.String(unicode.BOMOverride(transform.Nop), content) // it replaces invalid UTF-16
	return strings.TrimSpace(strings.ReplaceAll(text, "\ufeff", ""))            // joined files have several marks
}
