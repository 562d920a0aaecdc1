package faults_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
)

// fault is one kind of fault. begin returns the function that ends the fault, or nil.
type fault struct {
	name   string
	weight int // relative probability in random events
	begin  func(sys *system, t target) (end func())
}

// target says where a fault happens.
type target struct {
	node   int
	slot   int     // of a candidate, or activeSlot
	degree float64 // from 0 to 1; the meaning depends on the fault
}

const activeSlot = -1

func (t target) String() string {
	candidate := "the holder"
	if t.slot != activeSlot {
		candidate = "candidate " + string(rune('a'+t.slot))
	}
	return fmt.Sprintf("node %d, %s, %.2f", t.node, candidate, t.degree)
}

// event is a fault in a schedule.
type event struct {
	after  time.Duration // time since the previous event
	fault  fault
	target target
	lasts  time.Duration
}

func (e event) String() string { return fmt.Sprintf("%s (%v) for %v", e.fault.name, e.target, e.lasts) }

// generator draws events. Its seed determines all of them.
type generator struct {
	rng *rand.Rand
	set settings
}

func newGenerator(seed uint64, set settings) *generator {
	return &generator{rng: rand.New(rand.NewPCG(seed, 0)), set: set}
}

// events returns the events of a test of the given length.
func (g *generator) events(length time.Duration) (all []event) {
	for at := time.Duration(0); at < length; {
		e := event{
			after: g.duration(2 * g.set.ttl / 3), fault: g.fault(), target: g.target(),
			lasts: g.duration(3 * g.set.ttl / 2),
		}
		at += e.after
		all = append(all, e)
	}
	return all
}

func (g *generator) duration(limit time.Duration) time.Duration {
	return time.Duration(g.rng.Int64N(int64(limit))).Truncate(time.Millisecond) + time.Millisecond
}

func (g *generator) target() target {
	t := target{node: g.rng.IntN(g.set.nodes), slot: g.rng.IntN(g.set.candidates), degree: g.rng.Float64()}
	if g.rng.IntN(3) > 0 {
		t.slot = activeSlot
	}
	return t
}

func (g *generator) fault() fault {
	all, total := faults(), 0
	if g.set.journal != "" {
		all = append(all, commandFaults()...)
	}
	for _, f := range all {
		total += f.weight
	}
	k := g.rng.IntN(total)
	for _, f := range all {
		if k -= f.weight; k < 0 {
			return f
		}
	}
	panic("no fault drawn")
}

// runEvents runs a schedule until ctx ends or stop returns true.
func (sys *system) runEvents(ctx context.Context, events []event, stop func() bool) {
	for _, e := range events {
		sys.runTasks(ctx, boottime.Now()+e.after)
		if ctx.Err() != nil || stop() {
			return
		}
		sys.begin(e)
	}
}

// begin begins a fault, and schedules its end.
func (sys *system) begin(e event) {
	sys.log.add("-- %v", e)
	if end := e.fault.begin(sys, e.target); end != nil {
		sys.schedule(e.lasts, e.fault.name, end)
	}
}
