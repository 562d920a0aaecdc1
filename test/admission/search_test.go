// Package admission_test searches generated set-ups for faults of the webhook and of adopt. A model of
// Kubernetes judges them. It reads only manifests and injected Pods, and never asks package advice.
package admission_test

import (
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

var (
	seed   = flag.Int("seed", 0, "chooses the cases")
	factor = flag.Int("factor", 1, "multiplies the number of cases")
	replay = flag.String("case", "", "runs only the case with these choices, as a failure prints them")
)

// choices are those of one case that differ from the plainest set-up. Each has a name, so a new kind of
// choice leaves the others of a seed alone, and a case shrinks by losing choices. So one run reports
// each distinct fault, where a library such as rapid stops at the first.
type choices map[string]string

func parseChoices(text string) choices {
	c := choices{}
	for word := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(word, "=")
		c[name] = value
	}
	return c
}

func (c choices) String() string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		words = append(words, name+"="+c[name])
	}
	return strings.Join(words, " ")
}

func (c choices) without(name string) choices {
	fewer := maps.Clone(c)
	delete(fewer, name)
	return fewer
}

// includes reports whether c has each choice of a pattern, which may list values, as in kind=a|b.
func (c choices) includes(pattern string) bool {
	for name, values := range parseChoices(pattern) {
		if !slices.Contains(strings.Split(values, "|"), c[name]) {
			return false
		}
	}
	return true
}

// trial is one run of a property.
type trial struct {
	// given decides the choices. If it is nil, the seed and number do.
	given, drawn choices
	number       int
	// fault is the kind of the first violation.
	fault, detail string
	situations    []string
}

// pick returns one of the options. The first is the plainest, and a repeated one is more likely.
func (t *trial) pick(name string, options ...string) string {
	value := options[0]
	if t.given == nil {
		sum := sha256.Sum256(fmt.Appendln(nil, *seed, t.number, name))
		value = options[int(binary.BigEndian.Uint16(sum[:]))%len(options)]
	} else if given, ok := t.given[name]; ok && slices.Contains(options, given) {
		value = given
	}
	delete(t.drawn, name) // a property may draw a choice again, with other odds
	if value != options[0] {
		t.drawn[name] = value
	}
	return value
}

func (t *trial) fail(fault, format string, args ...any) {
	if t.fault == "" {
		t.fault = fault
		t.detail = fmt.Sprintf(format, args...)
	}
}

// meet counts a situation, so that a search can tell whether its cases have tested anything.
func (t *trial) meet(situation string) { t.situations = append(t.situations, situation) }

type property func(*trial)

func (p property) draw(number int) *trial {
	t := &trial{number: number, drawn: choices{}}
	p(t)
	return t
}

func (p property) run(given choices) *trial {
	t := &trial{given: given, drawn: choices{}}
	p(t)
	return t
}

// shrink drops each choice without which the fault stays.
func (p property) shrink(t *trial) *trial {
	for before := -1; before != len(t.drawn); {
		before = len(t.drawn)
		for _, name := range slices.Sorted(maps.Keys(t.drawn)) {
			if smaller := p.run(t.drawn.without(name)); smaller.fault == t.fault {
				t = smaller
			}
		}
	}
	return t
}

// excuse repeats a failed case without the choice that an exception blames. So the exception hides no
// other fault of that case.
func (p property) excuse(t *trial, exceptions []exception, counts map[string]int) *trial {
	for _, e := range exceptions {
		if t.fault != "" && t.drawn.includes(e.choices) {
			counts["excused: "+e.choices]++
			blamed, _, _ := strings.Cut(e.choices, "=")
			return p.excuse(p.run(t.drawn.without(blamed)), exceptions, counts)
		}
	}
	return t
}

// search tries a property on generated cases.
type search struct {
	cases      int
	exceptions []exception
	// needs has the situations that a twentieth of the cases must meet, or the property would pass in vain.
	needs []string
}

// run reports each smallest failing case once.
func (s search) run(t *testing.T, p property) {
	t.Helper()
	if *replay != "" {
		if one := p.run(parseChoices(*replay)); one.fault != "" {
			t.Errorf("%s\n%s", one.fault, one.detail)
		}
		return
	}

	cases := s.cases * *factor
	counts := map[string]int{}
	var reported []*trial
	for number := range cases {
		one := p.draw(number)
		for _, situation := range one.situations {
			counts[situation]++
		}
		one = p.excuse(one, s.exceptions, counts)
		explains := func(r *trial) bool { return r.fault == one.fault && one.drawn.includes(r.drawn.String()) }
		if one.fault == "" || slices.ContainsFunc(reported, explains) {
			continue
		}
		one = p.shrink(one)
		reported = append(reported, one)
		t.Errorf("%s: go test ./test/admission -run %s -case '%v'\n%.900s", one.fault, t.Name(), one.drawn, one.detail)
	}

	for _, situation := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%5d of %d: %s", counts[situation], cases, situation)
	}
	for _, situation := range s.needs {
		if counts[situation] < cases/20 {
			t.Errorf("only %d of %d cases meet %q, want a twentieth", counts[situation], cases, situation)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
