package tenants

import (
	"maps"
	"sync"
	"time"
)

// grace delays the removal of unused objects. Otherwise the controller would delete and create an
// object each time its last Pod ends and a new Pod starts. A restart of the controller begins all
// grace periods again.
type grace struct {
	period time.Duration

	mu    sync.Mutex
	since map[string]time.Time // when the controller first found the object unused
}

// used ends the grace period of an object.
func (g *grace) used(object string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.since, object)
}

// unused begins the grace period of an object, and returns how long it still lasts.
func (g *grace) unused(object string) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.since == nil {
		g.since = map[string]time.Time{}
	}
	since, known := g.since[object]
	if !known {
		maps.DeleteFunc(g.since, func(_ string, t time.Time) bool { return time.Since(t) > 2*g.period }) // removed long ago
		since = time.Now()
		g.since[object] = since
	}
	return g.period - time.Since(since)
}
