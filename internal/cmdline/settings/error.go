package settings

import "fmt"

// Error is a wrong setting. Its text is one line that names the flag, the value and what is
// allowed.
type Error struct {
	Flag string // without dashes; empty if the error is not about a known flag
	Text string
}

func (e *Error) Error() string { return e.Text }

// Reject returns the error for a flag's value. allowed completes "want …". The error names the
// environment variable if the value came from there.
func (f *Flags) Reject(name, value, allowed string) error {
	return f.reject(name, value, "want "+allowed)
}

// RejectBecause is Reject for a value with a known fault. The cause comes first, because the list
// of what is allowed may be long.
func (f *Flags) RejectBecause(name, value, cause, allowed string) error {
	return f.reject(name, value, cause+"; want "+allowed)
}

func (f *Flags) reject(name, value, why string) error {
	origin := ""
	if f.fromEnv[name] {
		origin = " (from " + Variable(name) + ")"
	}
	return &Error{Flag: name, Text: fmt.Sprintf("--%s %q%s is not allowed: %s", name, value, origin, why)}
}

// Require returns the error for a required flag that was not given.
func (f *Flags) Require(name string) error {
	return &Error{Flag: name, Text: fmt.Sprintf("--%s (or %s) is required: want %s",
		name, Variable(name), f.allowed[name])}
}
