package timing

import (
	"maps"
	"time"
)

// longestAdvice is the longest TTL that an error suggests.
const longestAdvice = 24 * time.Hour

// repair returns the settings to change so that g passes Check, or nil if it finds none. It keeps
// each time that some TTL has room for, and raises the TTL and the quarantine as far as necessary.
func (g Given) repair() Given {
	kept := Given{}
	for s, d := range g {
		if s == TTL {
			continue
		}
		alone := Given{s: d}
		if s == Quarantine || alone.withTTL(longestAdvice).violation() == nil {
			kept[s] = d
		}
	}

	old := g.Times()
	fits := func(ttl time.Duration) bool { return kept.withTTL(ttl).violation() == nil }
	ttl := max(old.TTL.Truncate(time.Millisecond), MinTTL)
	if !fits(ttl) {
		low, high := time.Duration(0), longestAdvice // find the first whole second that fits
		for low < high {
			if middle := ((low + high) / 2).Truncate(time.Second); fits(middle) {
				high = middle
			} else {
				low = middle + time.Second
			}
		}
		ttl = low
	}
	if !fits(ttl) {
		return nil
	}

	repaired := kept.withTTL(ttl)
	changes := Given{}
	for _, s := range allSettings {
		d := repaired.Times().Of(s)
		isSet := g.Has(s) || repaired.Has(s)
		addsQuarantine := s == Quarantine && !g.Has(s)
		if isSet && (d != old.Of(s) || addsQuarantine) {
			changes[s] = d
		}
	}
	return changes
}

// withTTL returns g with another TTL, and with a quarantine that covers it.
func (g Given) withTTL(ttl time.Duration) Given {
	g = maps.Clone(g)
	g[TTL] = ttl
	tooShort := g[Quarantine] != 0 && g[Quarantine] < ttl
	missing := ttl > LongTTL && !g.Has(Quarantine)
	if tooShort || missing {
		g[Quarantine] = max(ttl+time.Second, DefaultQuarantine)
	}
	return g
}
