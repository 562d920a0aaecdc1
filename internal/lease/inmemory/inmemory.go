// Package inmemory marks the nodes of redlocktest. No real server is behind them, so a Locker needs no
// protection from restarts or from other programs there.
package inmemory

// Mark makes a node that embeds it count as one in memory.
type Mark struct{}

func (Mark) inMemory() {}

// Is reports whether a node embeds a Mark.
func Is(node any) bool {
	_, marked := node.(interface{ inMemory() })
	return marked
}
