package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// pacedTurn is how long a load below saturation runs.
const pacedTurn = 2 * time.Second

// pacedLoad is one client that pauses between its steps, as real ones do. A proxy then sleeps and
// wakes for each step, which the saturating loads hide.
type pacedLoad struct {
	work string
	rate float64 // steps per second; 0 for an idle proxy
	aim  float64 // for the CPU time as a multiple of HAProxy's; 0 for none
	step func(conn *net.TCPConn, buffer []byte) error
}

func pacedLoads() []pacedLoad {
	return []pacedLoad{
		{"second", 0, 0, nil},
		{"trip", 10, 0, roundTrip},
		{"trip", 100, 1.5, roundTrip},
		{"trip", 1000, 1, roundTrip},
		{"connection", 100, 0, connectAgain},
	}
}

func (l pacedLoad) name() string {
	if l.rate == 0 {
		return "idle: cpu"
	}
	return fmt.Sprintf("%.0f %ss a second: cpu", l.rate, l.work)
}

// compare adds the CPU time of each step to the report. The proxies take turns.
func (l pacedLoad) compare(ctx context.Context, r *resources, rep *report, runs int, ours, theirs tcpPath) {
	costs := map[string][]float64{}
	for run := 0; run == 0 || run < runs && ctx.Err() == nil; run++ {
		for _, p := range []tcpPath{ours, theirs} {
			costs[p.name] = append(costs[p.name], l.cost(r, p))
		}
	}
	median := func(p tcpPath) float64 {
		return addRuns(rep, result{Measure: l.name(), Library: p.name, Unit: "µs/" + l.work}, costs[p.name])
	}
	if ratio := median(ours) / median(theirs); l.aim > 0 {
		rep.aim(l.name()+", podlease / HAProxy", ratio, l.aim)
	}
}

// cost runs one turn, and returns the proxy's CPU time for each step, in µs.
func (l pacedLoad) cost(r *resources, p tcpPath) float64 {
	conn, err := openLoad(p.address, modeEcho)
	if err != nil {
		r.Fatalf("connect through %s: %w", p.name, err)
	}
	defer abort(conn)

	before, start, steps := p.cpu(r), time.Now(), pacedTurn.Seconds()
	if l.rate > 0 {
		steps *= l.rate
		gaps := rand.New(rand.NewPCG(1, 1)) // each proxy gets the same times
		buffer, due := make([]byte, messageSize), start
		for range int(steps) {
			due = due.Add(time.Duration(gaps.ExpFloat64() / l.rate * float64(time.Second)))
			pause := unix.NsecToTimespec(max(time.Until(due), 0).Nanoseconds())
			_ = unix.Nanosleep(&pause, nil) // time.Sleep would round up to a millisecond
			if err := l.step(conn, buffer); err != nil {
				r.Fatalf("%s through %s: %w", l.name(), p.name, err)
			}
		}
	}
	time.Sleep(time.Until(start.Add(pacedTurn)))
	return float64((p.cpu(r) - before).Microseconds()) / steps
}
