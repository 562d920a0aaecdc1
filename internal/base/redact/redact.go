// Package redact keeps passwords out of messages.
package redact

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/podlease/podlease/internal/base/plaintext"
)

// Reply returns an error reply of Redis for a message. Redis repeats the arguments of a command
// that it does not know. Reply removes them, because those of HELLO and AUTH contain the password.
func Reply(s string) string {
	s, _, _ = strings.Cut(s, ", with args beginning with")
	return plaintext.Escape(s)
}

var (
	scheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)
	// location matches a host, a port and a path, as far as the text has them.
	location = regexp.MustCompile(`^(\[[0-9A-Fa-f:.]*\]|[^:=?#,;&\s]*)(:\d*(/[\w-]*|$)|:\d+\b)?`)
	// wrongPort cannot be a user with a password, because it begins with an IP address.
	wrongPort = regexp.MustCompile(`^(\d+(\.\d+){3}|\[[0-9A-Fa-f:.]+\]):[\w-]+$`)
)

// Address returns a wrong address or argument for a message. Connection strings have their
// password in many places, so Address keeps only the scheme, the host, the port and the path.
func Address(s string) string {
	shown := scheme.FindString(s)
	s = s[len(shown):]
	if at := strings.LastIndex(s, "@"); at >= 0 {
		if strings.ContainsAny(s[:at], "=?#") { // the @ may be a part of the password
			return shown + "…"
		}
		shown += "…@"
		s = s[at+1:]
	}
	kept := location.FindString(s)
	if len(kept) == len(s) || wrongPort.MatchString(s) {
		return shown + s
	}
	_, size := utf8.DecodeRuneInString(s[len(kept):])
	return shown + s[:len(kept)+size] + "…"
}

var (
	// userWithPassword ends before the next URL of a list.
	userWithPassword  = regexp.MustCompile(`://[^\s:/@]*:(?:[^\s/]|/[^\s/])*@`)
	passwordParameter = regexp.MustCompile(`(?i)([?&]password=)[^\s"]+`)
)

// Passwords removes the passwords of the URLs in a message. Any wrong value may be a URL, and
// the errors of other packages repeat it.
func Passwords(message string) string {
	return passwordParameter.ReplaceAllString(userWithPassword.ReplaceAllString(message, "://…@"), "${1}…")
}
