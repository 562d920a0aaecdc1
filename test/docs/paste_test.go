package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/testkit/markdown"
)

var (
	indentedCode = regexp.MustCompile(`\n(\n {4}.*)+`)
	withComment  = regexp.MustCompile(`(?m)^(.* )?# .*`)
)

// An interactive zsh, the shell of macOS, passes a comment to the command, and waits for the end of a
// quote in it. The pages about tests are left out, because the tests need Linux.
func TestCommandsToPasteHaveNoComments(t *testing.T) {
	for _, page := range documents(t) {
		if strings.HasPrefix(page, root+"/test/") {
			continue
		}
		text := read(t, page)
		var commands []string
		for _, block := range markdown.Blocks(text) {
			text = strings.Replace(text, block.Code, "", 1) // or its own indented lines would count below
			if block.Language == "sh" {
				commands = append(commands, block.Code)
			}
		}
		commands = append(commands, indentedCode.FindAllString(text, -1)...)
		for _, line := range withComment.FindAllString(strings.Join(commands, "\n"), -1) {
			t.Errorf("%s: %q fails in zsh: move the comment into the text", page, line)
		}
	}
}
