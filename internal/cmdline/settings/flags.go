// Package settings reads a program's settings from flags and environment variables. It also has
// the checks that several programs share.
//
// The variable for --some-name is PODLEASE_SOME_NAME. A flag has priority over its variable. An
// empty variable counts as not given. The programs ignore variables without a flag, because the
// kubelet sets some for every Service, such as PODLEASE_PORT.
package settings

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/podlease/podlease/internal/base/redact"
)

// EnvPrefix begins the names of the environment variables.
const EnvPrefix = "PODLEASE_"

var (
	// ErrHelp is returned by Parse for --help.
	ErrHelp = errors.New("--help was given")
	// ErrVersion is returned by Parse for --version.
	ErrVersion = errors.New("--version was given")
)

// Flag describes one flag for the help text and for errors.
type Flag struct {
	Name string
	// Short is a one-letter name, or empty.
	Short string
	// Usage says what the flag does, in half a sentence.
	Usage string
	// Allowed completes "want …" in the message about a wrong value.
	Allowed string
	// Default replaces the default in the help text, if the program computes it later.
	Default string
	// Hidden flags are not in the help text.
	Hidden bool
}

// Flags is a set of flags that can also be given as environment variables.
type Flags struct {
	set     *pflag.FlagSet
	allowed map[string]string
	env     map[string]string
	fromEnv map[string]bool
	groups  []group
	version bool
	args    *[]string // nil if arguments are not allowed
}

// NewFlags returns an empty set for a program or one of its commands.
func NewFlags(program string) *Flags {
	f := Of(pflag.NewFlagSet(program, pflag.ContinueOnError))
	f.set.Usage = func() {}
	f.set.BoolVar(&f.version, versionFlag, false, "print the version and exit")
	return f
}

// Of returns the flags of a set that a library parses, such as cobra. The program must call ReadEnv
// after that, and pass the library's errors to Explain.
func Of(set *pflag.FlagSet) *Flags {
	set.SortFlags = false
	return &Flags{set: set, allowed: map[string]string{}, env: map[string]string{}, fromEnv: map[string]bool{}}
}

// versionFlag has no variable, because people use PODLEASE_VERSION for their own purposes.
const versionFlag = "version"

// String adds a flag with a text value.
func (f *Flags) String(p *string, def string, flag Flag) {
	f.set.StringVarP(p, flag.Name, flag.Short, def, flag.Usage)
	f.describe(flag)
}

// Duration adds a flag with a duration value.
func (f *Flags) Duration(p *time.Duration, def time.Duration, flag Flag) {
	*p = def
	f.set.Var((*duration)(p), flag.Name, flag.Usage)
	f.describe(flag)
}

// Int adds a flag with a whole number as its value.
func (f *Flags) Int(p *int, def int, flag Flag) {
	f.set.IntVar(p, flag.Name, def, flag.Usage)
	f.describe(flag)
}

// Bool adds a flag that is true or false.
func (f *Flags) Bool(p *bool, def bool, flag Flag) {
	flag.Allowed = "true or false"
	f.set.BoolVarP(p, flag.Name, flag.Short, def, flag.Usage)
	f.watch(flag.Name, strayBool(flag.Name))
	f.describe(flag)
}

// Addresses adds a flag that may be repeated. Each value is a list of addresses.
func (f *Flags) Addresses(p *[]string, flag Flag) {
	f.set.Var(&list{texts{values: p}}, flag.Name, flag.Usage)
	f.watch(flag.Name, strayAddress)
	f.describe(flag)
}

// Texts adds a flag that may be repeated. Each value may contain commas.
func (f *Flags) Texts(p *[]string, flag Flag) {
	f.set.VarP(&texts{values: p}, flag.Name, flag.Short, flag.Usage)
	f.describe(flag)
}

// Arguments allows arguments that are not flags, and returns where Parse puts them.
func (f *Flags) Arguments() *[]string {
	if f.args == nil {
		f.args = &[]string{}
	}
	return f.args
}

// EndAtArgument ends the flags at the first argument. All that follows it counts as arguments, even
// if it looks like a flag.
func (f *Flags) EndAtArgument() { f.set.SetInterspersed(false) }

// Dash returns how many arguments came before "--", or -1 without "--".
func (f *Flags) Dash() int { return f.set.ArgsLenAtDash() }

// Enum adds a flag that allows only these words.
func (f *Flags) Enum(p *string, def string, words []string, flag Flag) {
	*p = def
	flag.Allowed = oneOf(words)
	f.set.VarP(&enum{value: p, allowed: words}, flag.Name, flag.Short, flag.Usage)
	f.describe(flag)
}

// Words returns the allowed words of each flag that Enum added.
func (f *Flags) Words() map[string][]string {
	words := map[string][]string{}
	f.set.VisitAll(func(flag *pflag.Flag) {
		if e, ok := flag.Value.(*enum); ok {
			words[flag.Name] = e.allowed
		}
	})
	return words
}

func (f *Flags) describe(flag Flag) {
	f.allowed[flag.Name] = flag.Allowed
	registered := f.set.Lookup(flag.Name)
	registered.Hidden = flag.Hidden
	if flag.Default != "" {
		registered.DefValue = flag.Default
	}
}

// addedHere reports whether the flag was added through f, hidden or not. The flags --help and
// --version were not.
func (f *Flags) addedHere(flag *pflag.Flag) bool {
	_, ok := f.allowed[flag.Name]
	return ok
}

// Allowed describes the allowed values of a flag, as in "want …".
func (f *Flags) Allowed(name string) string { return f.allowed[name] }

// Variable returns the name of the environment variable for a flag.
func Variable(name string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// Parse reads the flags in args, and the other ones from env (NAME=value). It returns ErrHelp,
// ErrVersion, or an *Error with one line.
func (f *Flags) Parse(args, env []string) error {
	if err := f.set.Parse(args); err != nil {
		return f.Explain(err)
	}
	if f.version {
		return ErrVersion
	}
	switch {
	case f.args != nil:
		*f.args = f.set.Args()
	case f.set.NArg() > 0:
		return f.UnexpectedArgument(f.set.Arg(0))
	}
	return f.ReadEnv(env)
}

// ReadEnv sets the flags that were not given from env (NAME=value). It first refuses an argument
// that was meant as the value of a flag.
func (f *Flags) ReadEnv(env []string) error {
	if err := f.checkArguments(); err != nil {
		return err
	}
	for _, entry := range env {
		name, value, _ := strings.Cut(entry, "=")
		f.env[name] = value
	}
	var first error
	f.set.VisitAll(func(flag *pflag.Flag) {
		value := f.env[Variable(flag.Name)]
		if value == "" || flag.Changed || !f.addedHere(flag) || first != nil {
			return
		}
		f.fromEnv[flag.Name] = true
		if err := f.set.Set(flag.Name, value); err != nil {
			first = f.Reject(flag.Name, value, f.allowed[flag.Name])
		}
	})
	return first
}

// Given reports whether a flag was given, as a flag or as an environment variable.
func (f *Flags) Given(name string) bool { return f.set.Changed(name) }

// Env returns a variable from the environment that Parse or ReadEnv read.
func (f *Flags) Env(name string) string { return f.env[name] }

// Explain turns an error of pflag into an *Error, or into ErrHelp.
func (f *Flags) Explain(err error) error {
	var unknown *pflag.NotExistError
	var invalid *pflag.InvalidValueError
	var missing *pflag.ValueRequiredError
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return ErrHelp
	case errors.As(err, &invalid):
		name := invalid.GetFlag().Name
		return f.Reject(name, invalid.GetValue(), f.allowed[name])
	case errors.As(err, &missing):
		name := missing.GetFlag().Name
		return &Error{Flag: name, Text: fmt.Sprintf("--%s has no value: want %s", name, f.allowed[name])}
	case errors.As(err, &unknown):
		return unknownFlag(unknown)
	}
	return &Error{Text: fmt.Sprintf("cannot read the flags: %s: use --name=value, see --help", err.Error())}
}

func unknownFlag(err *pflag.NotExistError) error {
	name := "--" + err.GetSpecifiedName()
	switch short := []rune(err.GetSpecifiedShortnames()); {
	case len(short) == 1:
		name = "-" + string(short)
	case len(short) > 1: // the rest may be a password, as in -aSECRET
		return &Error{Text: fmt.Sprintf(`unknown flag %q: long names begin with "--", and --help lists all flags`,
			"-"+string(short[0])+"…")}
	}
	return &Error{Text: fmt.Sprintf("unknown flag %q: --help lists all flags", redact.Address(name))}
}
