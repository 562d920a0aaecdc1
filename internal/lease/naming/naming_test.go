package naming_test

import (
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/lease/naming"
)

func TestParseIdentityAcceptsAnyText(t *testing.T) {
	for text, want := range map[string]naming.Identity{
		"":                         {},
		"host":                     {Pod: "host"},
		"shop/web-0":               {Place: "shop", Pod: "web-0"},
		"west/shop/web-0@0ddba11f": {Place: "west/shop", Pod: "web-0", ClusterID: "0ddba11f"},
		"me@host@0ddba11f":         {Pod: "me@host", ClusterID: "0ddba11f"},
		"me@database":              {Pod: "me@database"},
		"me@cafe":                  {Pod: "me@cafe"},
	} {
		got := naming.ParseIdentity(text)
		if got != want {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}

func TestAnIdentityNamesOnePodWhateverTheClustersNameIs(t *testing.T) {
	for text, want := range map[string]bool{
		"shop/web-0@0ddba11f":      true,
		"west/shop/web-0@0ddba11f": true,
		"shop/web-1@0ddba11f":      false,
		"bank/web-0@0ddba11f":      false,
		"shop/web-0@12345678":      false,
		"shop/web-0":               false,
	} {
		if got := naming.ParseIdentity(text).Is("shop", "web-0", "0ddba11f"); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func TestARunIDIsShortAndHasNoBraces(t *testing.T) {
	for id, want := range map[string]bool{
		"2027-01-08T23:00:00+01:00": true,
		strings.Repeat("a", 100):    true,
		strings.Repeat("a", 101):    false,
		"":                          false,
		"{monday}":                  false,
	} {
		if got := naming.ValidRunID(id); got != want {
			t.Errorf("%q: got %v, want %v", id, got, want)
		}
	}
}
