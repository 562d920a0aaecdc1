package faults_test

import (
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
)

// faults returns all faults that the assumptions in docs/guarantees.md allow.
func faults() []fault {
	return slices.Concat(nodeFaults(), adminFaults(), networkFaults(), processFaults())
}

// each calls begin for all targets. The returned function calls end for all of them.
func each[T any](targets []T, begin, end func(T)) func() {
	for _, t := range targets {
		begin(t)
	}
	return func() {
		for _, t := range targets {
			end(t)
		}
	}
}

func nodeFaults() []fault {
	thaw := (*redistest.Server).Thaw
	restart := func(n *redistest.Server) { n.Restart(true) }
	return []fault{
		{"a node freezes", 6, func(sys *system, t target) func() { return each(sys.nodesFrom(1, t.node), freezeIfUp, thaw) }},
		{"a majority freezes", 2, func(sys *system, t target) func() {
			return each(sys.nodesFrom(sys.quorum(), t.node), freezeIfUp, thaw)
		}},
		{"a node is killed, and restarts empty", 6, func(sys *system, t target) func() {
			return each(sys.nodesFrom(1, t.node), (*redistest.Server).Kill, restartIfDown)
		}},
		{"a majority is killed, and restarts empty", 2, func(sys *system, t target) func() {
			return each(sys.nodesFrom(sys.quorum(), t.node), (*redistest.Server).Kill, restartIfDown)
		}},
		{"a majority restarts empty at once", 4, func(sys *system, t target) func() {
			each(sys.nodesFrom(sys.quorum(), t.node), restart, nil)
			return nil
		}},
		{"a node restarts with its data", 2, func(sys *system, t target) func() {
			n := sys.Nodes[t.node]
			n.Thaw()
			n.Restart(!isUp(n))
			return nil
		}},
	}
}

// restoreUser gives the sidecars' user its rights back.
const restoreUser = "ACL SETUSER " + user + " reset on >" + password + " " + redistest.MinimalRights

// outOfMemory makes a node refuse all commands that need memory.
const outOfMemory = "CONFIG SET maxmemory 1"

// disconnectUser closes the connections of the sidecars' user.
const disconnectUser = "CLIENT KILL USER " + user

func adminFaults() []fault {
	// byCommands returns a fault that commands to one node begin and end.
	byCommands := func(name string, weight int, begin, end []string) fault {
		return fault{name, weight, func(sys *system, t target) func() {
			run := func(commands []string) func(*redistest.Server) {
				return func(n *redistest.Server) {
					if len(commands) > 0 {
						sys.adminCommands(n, commands...)
					}
				}
			}
			return each(sys.nodesFrom(1, t.node), run(begin), run(end))
		}}
	}
	return []fault{
		byCommands("a node is out of memory", 4, []string{outOfMemory}, []string{"CONFIG SET maxmemory 0"}),
		byCommands("a node may evict keys", 2,
			[]string{"CONFIG SET maxmemory-policy allkeys-lru maxmemory 1gb", disconnectUser},
			[]string{"CONFIG SET maxmemory-policy noeviction maxmemory 0", disconnectUser}),
		byCommands("scripts are flushed", 3, []string{"SCRIPT FLUSH"}, []string{"SCRIPT FLUSH"}),
		byCommands("client connections are killed", 4, []string{disconnectUser}, nil),
		byCommands("the user is disabled", 2,
			[]string{"ACL SETUSER " + user + " off", disconnectUser}, []string{restoreUser}),
		byCommands("the user loses its rights", 2, []string{"ACL SETUSER " + user + " -@all"}, []string{restoreUser}),
		{"a node becomes a replica, and is promoted", 2, func(sys *system, t target) func() {
			n := sys.Nodes[t.node]
			sys.adminCommands(n, sys.replicaOf())
			return func() { sys.promote(n) }
		}},
	}
}

// replicaOf returns the command that makes a node a replica of a server without keys.
func (sys *system) replicaOf() string {
	if sys.primary == nil {
		sys.primary = redistest.Start(GinkgoTB(), redistest.WithConfig("repl-diskless-sync-delay 0"))
	}
	host, port, _ := strings.Cut(sys.primary.Addr(), ":")
	return "REPLICAOF " + host + " " + port
}

// promote makes a replica a primary, and closes its connections, as a fail-over does. Sidecars that
// connect again find out that it was a replica. It is ineligible until it restarts.
func (sys *system) promote(n *redistest.Server) {
	sys.adminTransaction(n, disconnectUser, "REPLICAOF NO ONE")
	sys.schedule(sys.TTL, "promoted replica", func() { n.Restart(true) })
}

func networkFaults() []fault {
	// ofLink returns a fault of the link between one candidate and one node.
	ofLink := func(name string, weight int, begin func(*system, target, *link.Link), end func(*link.Link)) fault {
		return fault{name, weight, func(sys *system, t target) func() {
			links := sys.links(sys.slotOf(t))
			if links == nil {
				return nil
			}
			l := links[t.node]
			begin(sys, t, l)
			return func() { end(l) }
		}}
	}
	restore := (*link.Link).Restore
	breakAndRestore := func(l *link.Link) {
		l.Break()
		l.Restore()
	}
	return []fault{
		ofLink("a link is cut", 3, func(_ *system, _ target, l *link.Link) { l.Cut() }, restore),
		ofLink("a link is slow", 5, func(sys *system, t target, l *link.Link) {
			d := time.Duration(t.degree * float64(sys.TTL/4))
			l.Slow(d, d/2)
		}, restore),
		ofLink("requests do not arrive", 4, func(_ *system, _ target, l *link.Link) { l.CutWay(link.Requests) }, restore),
		ofLink("replies arrive late", 4, func(_ *system, _ target, l *link.Link) { l.CutWay(link.Replies) }, restore),
		ofLink("replies are lost", 4, func(_ *system, _ target, l *link.Link) { l.CutWay(link.Replies) }, breakAndRestore),
		ofLink("connections are half-open", 3, func(_ *system, _ target, l *link.Link) { l.HalfOpen() }, restore),
		ofLink("connections break", 3, func(_ *system, _ target, l *link.Link) { l.Break() }, restore),
		{"a candidate is disconnected", 7, func(sys *system, t target) func() {
			return each(sys.links(sys.slotOf(t)), (*link.Link).Cut, restore)
		}},
		{"a candidate gets no replies", 7, func(sys *system, t target) func() {
			return each(sys.links(sys.slotOf(t)), func(l *link.Link) { l.CutWay(link.Replies) }, breakAndRestore)
		}},
		{"a node is disconnected", 2, func(sys *system, t target) func() {
			var links []*link.Link
			for _, p := range sys.slots {
				if own := sys.links(p); own != nil {
					links = append(links, own[t.node])
				}
			}
			return each(links, (*link.Link).Cut, restore)
		}},
	}
}

func processFaults() []fault {
	return []fault{
		{"a candidate freezes", 6, func(sys *system, t target) func() {
			s := sys.slotOf(t).current()
			if s == nil {
				return nil
			}
			_ = s.Freeze() // an error says that it has ended
			return func() { _ = s.Thaw() }
		}},
		{"a candidate freezes for more than a TTL", 7, func(sys *system, t target) func() {
			s := sys.slotOf(t).current()
			if s == nil {
				return nil
			}
			_ = s.Freeze()
			return func() { sys.schedule(sys.TTL, "freeze", func() { _ = s.Thaw() }) }
		}},
		{"a candidate freezes in the middle of a round", 8, func(sys *system, t target) func() {
			p := sys.slotOf(t)
			s, links := p.current(), sys.links(p)
			if s == nil {
				return nil
			}
			links[t.node].OnNextRequest(func() { _ = s.Freeze() })
			return func() {
				links[t.node].OnNextRequest(nil)
				_ = s.Thaw()
			}
		}},
		{"a candidate is killed", 8, func(sys *system, t target) func() {
			p := sys.slotOf(t)
			sys.killIn(p)
			return func() { sys.startIn(p) }
		}},
		{"a candidate gets SIGTERM", 4, func(sys *system, t target) func() {
			p := sys.slotOf(t)
			s := p.current()
			if s == nil {
				return nil
			}
			p.put(nil)
			_ = s.Signal(syscall.SIGTERM) // an error says that it has ended
			return func() {
				sys.waitForEnd(s)
				sys.startIn(p)
			}
		}},
	}
}
