// Package textfile reads a small file, and turns its bytes into text.
package textfile

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxSize bounds a file with settings, credentials or certificates, in bytes.
const maxSize = 4 << 20

// Read is os.ReadFile, but refuses a large file, so that a wrong path cannot use up the memory.
func Read(path string) ([]byte, error) {
	file, err := os.Open(path) //nolint:gosec // the path is a setting
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxSize+1))
	if len(data) > maxSize {
		return nil, fmt.Errorf("%s: the file is larger than %d MiB", path, maxSize>>20)
	}
	return data, err
}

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
