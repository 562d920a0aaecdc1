// Package markdown finds the code blocks of the documentation, so that tests can run or compare
// them.
package markdown

import (
	"fmt"
	"os"
	"strings"
)

// Block is a code block between two lines of ```.
type Block struct {
	// Heading is the text of the heading above.
	Heading string
	// Before is the last line with text before the block.
	Before string
	// Language is the word after the first ```, or empty.
	Language string
	Code     string
}

// Blocks returns the code blocks of a document.
func Blocks(text string) []Block {
	var found []Block
	var next Block
	inside := false
	for line := range strings.Lines(text) {
		bare := strings.TrimSpace(line)
		language, fence := strings.CutPrefix(bare, "```")
		heading := strings.TrimLeft(bare, "#")
		switch {
		case fence && inside:
			found = append(found, next)
			inside, next = false, Block{Heading: next.Heading}
		case fence:
			inside, next.Language = true, language
		case inside:
			next.Code += line
		case strings.HasPrefix(heading, " ") && heading != bare:
			next.Heading = strings.TrimSpace(heading)
		case bare != "":
			next.Before = bare
		}
	}
	return found
}

// ReadCode returns the code of a file's blocks with this heading and language. An empty heading or
// language matches all. Finding none is an error, or a test would run nothing after a heading changes.
func ReadCode(path, heading, language string) (code []string, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for _, block := range Blocks(string(text)) {
		underHeading := heading == "" || block.Heading == heading
		inLanguage := language == "" || block.Language == language
		if underHeading && inLanguage {
			code = append(code, block.Code)
		}
	}
	if len(code) == 0 {
		return nil, fmt.Errorf("%s has no block ```%s under %q", path, language, heading)
	}
	return code, nil
}
