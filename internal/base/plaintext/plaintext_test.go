package plaintext_test

import (
	"testing"

	"github.com/podlease/podlease/internal/base/plaintext"
)

func TestEscape(t *testing.T) {
	for given, want := range map[string]string{
		`shop/größe "1" \n`: `shop/größe "1" \n`,
		"a\n\t\"\x1b[2J":    `a\n\t"\x1b[2J`,
		"\u009b\x9b\u202e":  `\u009b\x9b\u202e`,
	} {
		if got := plaintext.Escape(given); got != want {
			t.Errorf("%q: got %q, want %q", given, got, want)
		}
	}
}
