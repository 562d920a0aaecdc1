package upgrade_test

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// command is a program or one of its subcommands.
type command struct {
	program sidecartest.Program
	words   []string
}

// help returns the help text, or "" if the program refuses the command or the flags.
func (c command) help(ctx context.Context, flags ...string) string {
	code, stdout, _, err := c.program.Run(ctx, nil, slices.Concat(c.words, flags, []string{"--help"})...)
	if Expect(err).NotTo(HaveOccurred()); code != 0 {
		return ""
	}
	if strings.Contains(stdout, "\n  --help-all\n") && !slices.Contains(flags, "--help-all") {
		return c.help(ctx, append(slices.Clone(flags), "--help-all")...)
	}
	return stdout
}

// mayBeCommands matches the first column of a list, and the word or a|b after a program's name.
var mayBeCommands = regexp.MustCompile(`(?m)^  ([a-z][a-z-]+)  |podlease[a-z-]* ([a-z][a-z|-]+)( [a-z]+)?`)

// all returns the command and all subcommands that its help names. A subcommand has its own help.
func (c command) all(ctx context.Context) []command {
	help, found := c.help(ctx), []command{c}
	var words []string
	for _, m := range mayBeCommands.FindAllStringSubmatch(help, -1) {
		words = append(words, strings.Fields(strings.ReplaceAll(strings.Join(m[1:], " "), "|", " "))...)
	}
	for _, word := range without(words, c.words) {
		sub := command{c.program, append(slices.Clone(c.words), word)}
		if text := sub.help(ctx); text != "" && text != help {
			found = append(found, sub.all(ctx)...)
		}
	}
	return found
}

var (
	flagHelp = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[a-z0-9-]+)(?: (\S+)$)?.*((?:\n {8}.*)*)`)
	// A default of several words is a description, which may be reworded.
	flagDefault  = regexp.MustCompile(`default: [^ ;]+;`)
	flagVariable = regexp.MustCompile(`environment: \w+`)
	flagWords    = regexp.MustCompile(`(?m)allowed: ((?:[a-z-]+, )*[a-z-]+) or ([a-z-]+)$`)
)

// flagFacts are the facts about one flag in a help text.
type flagFacts struct {
	uses     []string // arguments that the program accepts
	promises []string // the default and the environment variable
}

func parseFlags(help string) map[string]flagFacts {
	samples := map[string]string{"": "", "[true|false]": "=false", "duration": "=1s"}
	flags := map[string]flagFacts{}
	for _, m := range flagHelp.FindAllStringSubmatch(help, -1) {
		short, name, valueType, about := m[1], m[2], m[3], m[4]
		values := []string{"=1"}
		if sample, ok := samples[valueType]; ok {
			values[0] = sample
		}
		if words := flagWords.FindStringSubmatch(about); words != nil {
			values = prefixed("=", append(strings.Split(words[1], ", "), words[2]))
		}
		f := flagFacts{uses: prefixed(name, values)}
		if short != "" {
			f.uses = append(f.uses, short+values[0])
		}
		f.promises = append(flagDefault.FindAllString(about, 1), flagVariable.FindAllString(about, 1)...)
		flags[name] = f
	}
	return flags
}

func flagBreaks(ctx context.Context, old, now *version) (breaks []string) {
	for _, program := range must(os.ReadDir(old.tree(ctx).Path("cmd"))) {
		name, flags := program.Name(), 0
		if !now.tree(ctx).Has("cmd/" + name) {
			breaks = append(breaks, name+": removed")
			continue
		}
		for _, c := range (command{program: old.program(ctx, name)}).all(ctx) {
			title, released := strings.Join(append([]string{name}, c.words...), " "), parseFlags(c.help(ctx))
			GinkgoWriter.Printf("%s: %d flags\n", title, len(released))
			flags += len(released)
			breaks = append(breaks, prefixed(title+": ", command{now.program(ctx, name), c.words}.lacks(ctx, released))...)
		}
		Expect(flags).NotTo(BeZero(), "the test cannot read the help of %s", name)
	}
	return breaks
}

// lacks returns what the command no longer accepts or promises. It tries the flags that the help
// does not list, because deprecated ones may be hidden.
func (c command) lacks(ctx context.Context, released map[string]flagFacts) (breaks []string) {
	help := c.help(ctx)
	if n := len(c.words); help == "" || n > 0 && help == (command{c.program, c.words[:n-1]}).help(ctx) {
		return []string{"removed"}
	}
	flags := parseFlags(help)
	for name, old := range released {
		today, listed := flags[name]
		if listed {
			breaks = append(breaks, prefixed(name+" had ", without(old.promises, today.promises))...)
		}
		for _, use := range without(old.uses, today.uses) {
			if c.help(ctx, use) == "" {
				breaks = append(breaks, use+" is refused")
			}
		}
	}
	return breaks
}
