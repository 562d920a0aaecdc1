package main

import (
	"fmt"
	"net"
	"sync"
	"time"
)

// record is what the journal knows about the work of one workload.
type record struct {
	node, pod, term string // of the last piece of work
	at              time.Time
	terms           int
	gap             time.Duration // the time without work before the present term
}

// journal receives the work of all workers.
type journal struct {
	mu      sync.Mutex
	records map[string]record // by workload
}

// receive reads datagrams until conn is closed.
func (j *journal) receive(conn net.PacketConn) {
	buffer := make([]byte, 1000)
	for {
		n, _, err := conn.ReadFrom(buffer)
		if err != nil {
			return
		}
		var workload string
		r := record{at: time.Now()}
		if _, err := fmt.Sscan(string(buffer[:n]), &workload, &r.node, &r.pod, &r.term); err == nil {
			j.add(workload, r)
		}
	}
}

func (j *journal) add(workload string, r record) {
	j.mu.Lock()
	defer j.mu.Unlock()
	last := j.records[workload]
	r.terms, r.gap = last.terms, last.gap
	if r.term != last.term {
		r.terms, r.gap = r.terms+1, r.at.Sub(last.at)
		if last.terms > 0 {
			note("%s: a new term on %s, after %v without work", workload, r.node, r.gap.Round(time.Millisecond))
		}
	}
	j.records[workload] = r
}

func (j *journal) last(workload string) record {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.records[workload]
}

// worksOn reports whether the workload has just worked on this node.
func (j *journal) worksOn(workload, node string) bool {
	r := j.last(workload)
	return r.node == node && time.Since(r.at) < time.Second
}

func note(format string, args ...any) {
	fmt.Println(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}
