package variables_test

import (
	"testing"

	"github.com/podlease/podlease/internal/lease/variables"
)

func TestDecodeReadsEncodedAndTypedValues(t *testing.T) {
	for _, text := range []string{"", "/a+b%20c", "sh\x1f-c\x1fdate +%s; echo a%20b $(C) ü\n", `{"port":8486}`} {
		for _, value := range []string{variables.Encode(text), text} {
			if got := variables.Decode(value); got != text {
				t.Errorf("%q gives %q, want %q", value, got, text)
			}
		}
	}
}
