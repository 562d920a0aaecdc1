package podsim_test

import (
	"cmp"
	"runtime"
	"slices"
	"sync"
	"testing/synctest"
	"time"
)

// The product's HTTP clients and handlers have goroutines and timers. They run in the virtual time
// of package synctest, which the world keeps equal to its own. A goroutine never acts on the world
// by itself: it posts to a process, and the world takes the posts in a fixed order. So a frozen process
// holds its goroutines up, and a seed always gives the same scene.

// goroutines has what the goroutines have posted.
type goroutines struct {
	began  time.Time // the time boot
	timer  *time.Timer
	posted chan struct{}

	mu    sync.Mutex
	posts []post
}

// post is an input from a goroutine. No two goroutines of a process use one name at a time.
type post struct {
	to    *process
	from  string
	input func()
}

func (w *world) clock() time.Duration { return boot + time.Since(w.began) }

// post passes an input from a goroutine to the process.
func (p *process) post(from string, input func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.posts = append(p.posts, post{p, from, input})
	select {
	case p.posted <- struct{}{}:
	default:
	}
}

// awaitTurn returns when the process runs. The goroutine may then use the world until it blocks
// again. It ends if the process does.
func (p *process) awaitTurn(name string) {
	turn := make(chan struct{})
	p.post(name, func() { close(turn); p.settle() })
	select {
	case <-turn:
	case <-p.alive.Done():
		runtime.Goexit()
	}
}

// spawn starts a goroutine, which has its turn at once.
func (w *world) spawn(run func()) {
	go run()
	w.settle()
}

// settle waits until all goroutines block, and schedules their posts.
func (w *world) settle() {
	synctest.Wait()
	select {
	case <-w.posted:
	default:
	}
	slices.SortStableFunc(w.posts, func(a, b post) int {
		return cmp.Or(cmp.Compare(a.to.number, b.to.number), cmp.Compare(a.from, b.from))
	})
	for _, p := range w.posts {
		w.after(0, func() { p.to.deliver(p.input) })
	}
	w.posts = w.posts[:0]
}

// advance lets the time pass until at, or until a goroutine posts.
func (w *world) advance(at time.Duration) {
	if !w.mode.hasExec() { // only podlease exec and its requests have goroutines
		w.now = at
		return
	}
	w.timer.Reset(at - w.now)
	select {
	case <-w.timer.C:
	case <-w.posted:
	}
	w.now = w.clock()
	w.settle()
}
