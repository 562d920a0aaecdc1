package fencing

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// MaxToken is the greatest token that a Guard accepts. podlease's tokens are below 2^53, so every
// JSON reader keeps them exact. After a greater token, sent by mistake, a Guard would reject every
// later holder.
const MaxToken = 1<<53 - 1

// Guard remembers the greatest token that it has seen, and rejects smaller ones. The zero Guard is
// ready for use: it has seen no token, and accepts any number of writes per term. It is safe for
// concurrent use. Do not copy it.
//
// A Guard lives in memory. If the data outlives the process, call [Guard.Remember] at the start
// with the last accepted token. Otherwise an old holder can write after a restart. If two
// processes write to the same data, compare the tokens where the data is stored, and not in a
// Guard in each process.
type Guard struct {
	// OncePerTerm also rejects a second write with the same token. Use it for work that one
	// holder must not do twice either, for example after a lost answer. A token counts as used
	// even if its write returned an error, because the write may have taken effect.
	OncePerTerm bool

	writing  sync.Mutex // held during a write
	greatest atomic.Uint64
}

// StaleError means that a Guard rejected a write because of an earlier one.
type StaleError struct {
	// Token is the rejected token. Greatest is the greatest one that the Guard has seen.
	Token, Greatest uint64
}

// Error says why the write was rejected, and what to do.
func (e *StaleError) Error() string {
	if e.Token == e.Greatest {
		return fmt.Sprintf("fencing token %d is used, and its term may write only once: check what was written", e.Token)
	}
	return fmt.Sprintf("fencing token %d is too old: a holder with %d has written: check the leadership before you act",
		e.Token, e.Greatest)
}

// Do runs write if the token is valid. It runs one write at a time, and accepts no newer token
// until the write has ended. So an accepted write cannot take effect after a newer one. Do
// returns a [*StaleError] if it has seen a greater token. Otherwise it returns the result of
// write.
func (g *Guard) Do(token uint64, write func() error) error {
	if err := checkToken(token); err != nil {
		return err
	}
	g.writing.Lock()
	defer g.writing.Unlock()
	greatest := g.greatest.Load()
	repeatsTerm := token == greatest && g.OncePerTerm
	if token < greatest || repeatsTerm {
		return &StaleError{Token: token, Greatest: greatest}
	}
	g.greatest.Store(token)
	return write()
}

// Check is Do without a write. Use it only while you hold a lock of your own that protects the
// data. Without such a lock, a newer holder may write between Check and your write.
func (g *Guard) Check(token uint64) error {
	return g.Do(token, func() error { return nil })
}

// Remember sets the greatest token, for example to one that an earlier process accepted. A smaller
// token than the greatest one changes nothing.
func (g *Guard) Remember(token uint64) {
	g.writing.Lock()
	defer g.writing.Unlock()
	if token > g.greatest.Load() {
		g.greatest.Store(token)
	}
}

// Greatest returns the greatest token that the Guard has seen, or 0. It does not wait for a write.
func (g *Guard) Greatest() uint64 { return g.greatest.Load() }

func checkToken(token uint64) error {
	if token == 0 || token > MaxToken {
		return fmt.Errorf("fencing token %d is invalid: use 1 to %d: "+
			"a sidecar returns 0 if it is not active or has --fencing=off",
			token, uint64(MaxToken))
	}
	return nil
}
