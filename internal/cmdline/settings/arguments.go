package settings

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/podlease/podlease/internal/base/redact"
)

// watchedValue notes which argument follows its flag, because the user may have meant that
// argument as a part of the value.
type watchedValue struct {
	pflag.Value
	set *pflag.FlagSet
	// stray returns advice if the argument belongs to the value, or an empty string.
	stray func(value, argument string) string

	value string
	next  int // index of the next argument
}

func (w *watchedValue) Set(s string) error {
	w.value = s
	w.next = w.set.NArg()
	return w.Value.Set(s)
}

func (f *Flags) watch(name string, stray func(value, argument string) string) {
	flag := f.set.Lookup(name)
	flag.Value = &watchedValue{Value: flag.Value, set: f.set, stray: stray}
}

// checkArguments returns an error for an argument before "--" that was meant for a flag.
func (f *Flags) checkArguments() (err error) {
	arguments := f.set.Args()
	if dash := f.Dash(); dash >= 0 {
		arguments = arguments[:dash]
	}
	f.set.Visit(func(flag *pflag.Flag) {
		w, ok := flag.Value.(*watchedValue)
		if !ok || w.next >= len(arguments) {
			return
		}
		if advice := w.stray(w.value, arguments[w.next]); advice != "" {
			err = &Error{Flag: flag.Name, Text: fmt.Sprintf(`%q is not read as a value of --%s: %s; `+
				`if it is an argument, put "--" before it`, redact.Address(arguments[w.next]), flag.Name, advice)}
		}
	})
	return err
}

// UnexpectedArgument returns the error for an argument of a command that takes none.
func (f *Flags) UnexpectedArgument(argument string) error {
	if err := f.checkArguments(); err != nil {
		return err
	}
	return &Error{Text: fmt.Sprintf("unexpected argument %q: use flags only, see --help", redact.Address(argument))}
}

// strayBool recognizes "--flag false", in which the user has left out the equals sign.
func strayBool(name string) func(_, argument string) string {
	return func(_, argument string) string {
		switch strings.ToLower(argument) {
		case "true", "yes", "on", "1":
			return "write --" + name + "=true"
		case "false", "no", "off", "0":
			return "write --" + name + "=false"
		}
		return ""
	}
}

// strayAddress recognizes a list of addresses that the shell has split at a space.
func strayAddress(list, argument string) string {
	colon := strings.LastIndex(argument, ":")
	if colon >= 0 && (strings.HasSuffix(list, ",") || strings.Contains(argument, "://") ||
		strings.HasSuffix(list, argument[colon:])) {
		return "separate the addresses by commas without spaces, or put the list in quotes"
	}
	return ""
}
