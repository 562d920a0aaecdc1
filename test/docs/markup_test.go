package docs_test

import (
	"regexp"
	"testing"
)

// A backquote in place of an apostrophe turns the following text into code.
func TestNoWordContainsABackquote(t *testing.T) {
	word := regexp.MustCompile("\\w+`\\w+")
	for _, document := range documents(t) {
		for _, found := range word.FindAllString(prose(read(t, document)), -1) {
			t.Errorf("%s: %s: write an apostrophe", document, found)
		}
	}
}
