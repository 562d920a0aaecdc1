// Package plaintext reads text as people save it, and makes text from outside safe to show.
package plaintext

import (
	"cmp"
	"encoding/binary"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Clean removes what editors and shells add to a text: byte order marks, and white space at both
// ends. It decodes UTF-16 that begins with a byte order mark, which Windows PowerShell writes.
func Clean(s string) string {
	switch {
	case strings.HasPrefix(s, "\xff\xfe"):
		s = fromUTF16([]byte(s), binary.LittleEndian)
	case strings.HasPrefix(s, "\xfe\xff"):
		s = fromUTF16([]byte(s), binary.BigEndian)
	}
	return strings.TrimSpace(strings.ReplaceAll(s, "\ufeff", "")) // joined files have several marks
}

// Credentials trims the text of a user and a password; it encrypts nothing. It makes neither empty,
// because a client would then work as the default user.
func Credentials(user, password string) (cleanUser, cleanPassword string) {
	return cmp.Or(Clean(user), user), cmp.Or(Clean(password), password)
}

func fromUTF16(b []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = order.Uint16(b[2*i:])
	}
	return string(utf16.Decode(units))
}

// Escape returns s as one line without commands for a terminal. It writes invisible characters and
// invalid bytes as Go does, such as \n and \x1b. A second call changes nothing.
func Escape(s string) string {
	if isVisible(s) {
		return s
	}
	var b strings.Builder
	for s != "" {
		_, size := utf8.DecodeRuneInString(s)
		character := s[:size]
		if !isVisible(character) {
			character = strings.Trim(strconv.Quote(character), `"`)
		}
		b.WriteString(character)
		s = s[size:]
	}
	return b.String()
}

func isVisible(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsGraphic(r) })
}

// Reply returns an error reply of Redis for a message. Redis repeats the arguments of a command
// that it does not know. Reply removes them, because those of HELLO and AUTH contain the password.
func Reply(s string) string {
	s, _, _ = strings.Cut(s, ", with args beginning with")
	return Escape(s)
}

var (
	scheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)
	// location matches a host, a port and a path, as far as the text has them.
	location = regexp.MustCompile(`^(\[[0-9A-Fa-f:.]*\]|[^:=?#,;&\s]*)(:\d*(/[\w-]*|$)|:\d+\b)?`)
	// wrongPort cannot be a user with a password, because it begins with an IP address.
	wrongPort = regexp.MustCompile(`^(\d+(\.\d+){3}|\[[0-9A-Fa-f:.]+\]):[\w-]+$`)
)

// Redact returns a wrong address or argument for a message. Connection strings have their
// password in many places, so Redact keeps only the scheme, the host, the port and the path.
func Redact(s string) string {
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

// HidePasswords removes the passwords of the URLs in a message. Any wrong value may be a URL, and
// the errors of other packages repeat it.
func HidePasswords(message string) string {
	return passwordParameter.ReplaceAllString(userWithPassword.ReplaceAllString(message, "://…@"), "${1}…")
}
