package settings

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// HelpAllFlag asks a command with rare groups for its whole help. It has no variable.
const HelpAllFlag = "help-all"

// group is a section of the help.
type group struct {
	title string
	names []string
	// rare groups have only the names of their flags in the short help.
	rare bool
}

// Group adds a section to the help, with these flags in this order. The flags must exist.
func (f *Flags) Group(title string, names ...string) {
	f.groups = append(f.groups, group{title: title, names: names})
}

// RareGroup is Group for flags that few users need. The short help only names them.
func (f *Flags) RareGroup(title string, names ...string) {
	f.groups = append(f.groups, group{title: title, names: names, rare: true})
}

// HasShortHelp reports whether WriteShortHelp leaves anything out.
func (f *Flags) HasShortHelp() bool {
	return slices.ContainsFunc(f.groups, func(g group) bool { return g.rare })
}

// WriteShortHelp is WriteHelp, but only names the flags of rare groups.
func (f *Flags) WriteShortHelp(w io.Writer) { f.writeHelp(w, true) }

// WriteHelp lists every flag with its allowed values, its default and its environment variable.
// The groups come first. The caller writes the title "Flags" if there are none.
func (f *Flags) WriteHelp(w io.Writer) { f.writeHelp(w, false) }

func (f *Flags) writeHelp(w io.Writer, short bool) {
	rest := f.Names()
	for _, g := range f.groups {
		if short && g.rare {
			fmt.Fprintf(w, "%s: --%s\n", g.title, strings.Join(g.names, ", --"))
		} else {
			fmt.Fprintf(w, "%s:\n", g.title)
			f.writeFlags(w, g.names)
		}
		fmt.Fprintln(w)
		rest = slices.DeleteFunc(rest, func(name string) bool { return slices.Contains(g.names, name) })
	}

	if f.Grouped() {
		fmt.Fprintln(w, "Other flags:")
	}
	f.writeFlags(w, rest)
	if f.set.Lookup(versionFlag) != nil {
		fmt.Fprintf(w, "  --%s\n        print the version and exit\n", versionFlag)
	}
	fmt.Fprint(w, "  -h, --help\n        print this help and exit\n")
	if f.HasShortHelp() {
		fmt.Fprintf(w, "  --%s\n        the same, with a description of every flag\n", HelpAllFlag)
	}

	fmt.Fprint(w, "\nA flag has priority over its environment variable. An empty variable counts as not set.\n")
}

// Grouped reports whether the help has groups, which have their own titles.
func (f *Flags) Grouped() bool { return len(f.groups) > 0 }

func (f *Flags) writeFlags(w io.Writer, names []string) {
	for _, name := range names {
		flag := f.set.Lookup(name)
		if !f.addedHere(flag) { // writeHelp prints --help and --version itself
			continue
		}
		fmt.Fprintf(w, "  %s--%s%s\n        %s\n", shorthand(flag), flag.Name, valueType(flag), flag.Usage)
		switch allowed := f.allowed[flag.Name]; {
		case isSwitch(flag) && flag.DefValue == "true":
			fmt.Fprintf(w, "        to turn it off: --%s=false\n", flag.Name)
		case !isSwitch(flag) && allowed != "":
			fmt.Fprintf(w, "        allowed: %s\n", allowed)
		}
		fmt.Fprintf(w, "        default: %s; environment: %s\n", shownDefault(flag), Variable(flag.Name))
	}
}

func shorthand(flag *pflag.Flag) string {
	if flag.Shorthand == "" {
		return ""
	}
	return "-" + flag.Shorthand + ", "
}

// isSwitch reports whether a flag needs no value.
func isSwitch(flag *pflag.Flag) bool { return flag.Value.Type() == "bool" }

func valueType(flag *pflag.Flag) string {
	if isSwitch(flag) {
		return ""
	}
	return " " + flag.Value.Type()
}

func shownDefault(flag *pflag.Flag) string {
	if flag.DefValue == "" {
		return "none"
	}
	return flag.DefValue
}

// Names returns the flags that are not hidden, in the order in which they were added.
func (f *Flags) Names() []string {
	var names []string
	f.set.VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			names = append(names, flag.Name)
		}
	})
	return names
}
