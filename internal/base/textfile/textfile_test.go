package textfile_test

import (
	"testing"

	"github.com/podlease/podlease/internal/base/textfile"
)

func TestDecode(t *testing.T) {
	for given, want := range map[string]string{
		"":                          "",
		"a":                         "a",
		"\xe4\x00\xff":              "\xe4\x00\xff", // a password may have any bytes
		"\ufeff a b\r\n\r\n":        "a b",
		"\ufeffa\n\ufeffb":          "a\nb",
		"\xff\xfea\x00\r\x00\n\x00": "a",
		"\xfe\xff\x00a\x00\xe4":     "aä",
		"\xff\xfea\x00b":            "a\ufffd",
	} {
		if got := textfile.Decode(given); got != want {
			t.Errorf("%q: got %q, want %q", given, got, want)
		}
	}
}

func TestANewlineOfOneByteMayFollowUTF16(t *testing.T) {
	if got := textfile.Decode("\xff\xfep\x00w\x00\n"); got != "pw" {
		t.Errorf("got %q, want pw", got)
	}
}
