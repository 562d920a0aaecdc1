package redlock

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// world runs lock state machines against nodes in memory, in virtual time and on one goroutine, so
// the same commands always give the same run. Its driver does the same as the real one in fewer
// lines: read it to learn how to drive a state machine. The stories in testdata and the simulation
// use this world.
type world struct {
	now        time.Duration // true time; every node and candidate has its own clock
	queue      schedule
	scheduled  int
	opt        Options
	random     *rand.ChaCha8
	nodes      []*memoryNode
	candidates []*testCandidate
	log        func(line string) // receives each line of the log; may be nil
	detailed   bool              // log requests and replies as well
	changed    func(*testCandidate, transition)
	tokens     map[string]string // the short name of each token in the log
	judge      judge
	emptied    time.Duration // when a node last restarted without its data
}

// worldStart is the time that the candidates' clocks show at the start. The nodes' clocks show 1 s.
const worldStart = time.Hour

func newWorld(nodes int, opt Options, seed byte) *world {
	w := &world{
		now: worldStart, opt: opt.withDefaults(), random: rand.NewChaCha8([32]byte{seed}),
		tokens: map[string]string{}, changed: func(*testCandidate, transition) {},
		judge: judge{lastHeld: map[string]time.Duration{}},
	}
	for i := range nodes {
		w.nodes = append(w.nodes, newMemoryNode(i, w.now))
	}
	return w
}

// at schedules f.
func (w *world) at(t time.Duration, f func()) {
	w.scheduled++
	w.queue.push(task{at: max(t, w.now), order: w.scheduled, do: f})
}

// in schedules f after some time.
func (w *world) in(d time.Duration, f func()) { w.at(w.now+d, f) }

// run lets time pass, and returns the first violation of a rule.
func (w *world) run(d time.Duration) error {
	end := w.now + d
	for len(w.queue) > 0 && w.queue[0].at <= end && w.judge.failure == nil {
		t := w.queue.pop()
		w.now = t.at
		t.do()
	}
	if w.judge.failure == nil {
		w.now = end
	}
	return w.judge.failure
}

// clock is the clock of one candidate or node.
type clock struct {
	offset time.Duration // the time that it shows at the start
	rate   float64       // how much faster than true time it runs: 0.01 is 1 %
}

func (k clock) read(now time.Duration) time.Duration {
	since := now - worldStart
	if k.rate != 0 {
		since += time.Duration(float64(since) * k.rate)
	}
	return k.offset + since
}

// setRate changes how fast the clock runs. It goes on from the time that it shows now.
func (k *clock) setRate(now time.Duration, rate float64) {
	shown := k.read(now)
	k.rate = rate
	k.offset += shown - k.read(now)
}

// when returns the true time at which the clock first shows t or more.
func (k clock) when(t time.Duration) time.Duration {
	if k.rate == 0 {
		return worldStart + t - k.offset
	}
	at := worldStart + time.Duration(math.Floor(float64(t-k.offset)/(1+k.rate)))
	for k.read(at) < t {
		at++
	}
	return at
}

// testCandidate is a state machine with its driver.
type testCandidate struct {
	world        *world
	name         string
	opt          Options
	clock        clock
	servers      servers
	stateMachine *lockStateMachine
	links        []*link // by node
	stepped      time.Duration
	wakes        int           // the number of the last wake-up that was scheduled
	wakesAt      time.Duration // when it comes, by the candidate's clock; 0 for none
	channel      string        // where the candidate listens for release notices
	requests     int           // how many requests the candidate has sent
	released     string        // the token of the last lease that was released
	afterStep    func()

	life     int  // grows with every start and end of the process; replies to an earlier life are dropped
	dead     bool // no process runs
	frozen   bool
	frozenAt time.Duration
	held     []func() // what the frozen process does after it thaws
	freezeAt int      // freeze before the nth request from now; 0 means never

	activity activity
}

// link is a candidate's connection to a node. It keeps the order of requests.
type link struct {
	node        *memoryNode
	answer      *memoryNode // where the node's name leads a new connection; nil if it has not moved
	oneWay      time.Duration
	jitter      time.Duration // a message takes up to this much longer
	cut         bool          // messages are lost
	deaf        bool          // replies are lost
	refused     bool          // the node refuses connections
	noNotices   bool          // release notices are lost
	noticeDelay time.Duration // a release notice takes this much longer than a reply
	channel     string        // where the node sends notices from
	lastRequest time.Duration
	lastReply   time.Duration
	lastTake    time.Duration // when the candidate last asked for a vote
	takeFailed  bool          // the last such request has ended in an error
	serverID    string        // the server that the candidate has last seen
	firstSeen   time.Duration // when it first saw that server, by its own clock
}

// see records that the candidate sees a server at the time now of its clock, and returns
// Reply.KnownFor.
func (l *link) see(serverID string, now time.Duration) time.Duration {
	if serverID != l.serverID {
		l.serverID, l.firstSeen = serverID, now
	}
	return now - l.firstSeen
}

// addCandidate adds a candidate with the given nodes and options.
func (w *world) addCandidate(name string, nodes []*memoryNode, opt Options) *testCandidate {
	c := &testCandidate{world: w, name: name, opt: opt, clock: clock{offset: worldStart}}
	for _, n := range nodes {
		c.links = append(c.links, &link{node: n, oneWay: time.Millisecond})
	}
	c.start()
	w.candidates = append(w.candidates, c)
	return c
}

// start starts the candidate's process.
func (c *testCandidate) start() {
	names := make([]string, len(c.links))
	for i := range names {
		names[i] = fmt.Sprintf("node-%d", i+1)
		c.followName(i)
	}
	c.opt.Identity = c.name
	c.servers = newServers(names, c.opt)
	c.stateMachine = newLockStateMachine(&c.servers, "orders",
		Keys{Lock: "orders", Fence: "orders:fence", Channel: "orders:released"})
	c.life++
	c.dead, c.frozen, c.held, c.freezeAt, c.stepped, c.wakesAt, c.afterStep = false, false, nil, 0, 0, 0, nil
}

// kill ends the process as SIGKILL does: it releases nothing.
func (c *testCandidate) kill() {
	c.dead, c.channel, c.frozen, c.held = true, "", false, nil
	c.life++
	c.activity = activity{}
	for _, l := range c.links {
		l.channel, l.serverID = "", ""
	}
}

// local returns the time that the candidate's clock shows.
func (c *testCandidate) local() time.Duration { return c.clock.read(c.world.now) }

// whenAwake calls do now, or after a frozen process thaws. It does nothing if the process was
// killed.
func (c *testCandidate) whenAwake(life int, do func()) {
	switch {
	case life != c.life:
	case c.frozen:
		c.held = append(c.held, do)
	default:
		do()
	}
}

// freeze stops the process, as SIGSTOP or a suspend does.
func (c *testCandidate) freeze() {
	if !c.frozen && !c.dead {
		c.frozen, c.frozenAt = true, c.world.now
	}
}

// thaw lets a frozen process continue.
func (c *testCandidate) thaw() {
	c.freezeAt = 0
	if !c.frozen {
		return
	}
	held := c.held
	c.frozen, c.held = false, nil
	for _, do := range held {
		c.whenAwake(c.life, do)
	}
}

// step does the work of a driver: it steps the state machine, sends its requests, and sets one
// timer.
func (c *testCandidate) step(e event) {
	w := c.world
	_, _ = w.random.Read(e.random[:])
	c.stepped = c.local()
	if e.kind == eventRelease && e.lease == c.stateMachine.token {
		c.activity.stopped(w.now)
		c.released = e.lease
	}
	out := c.stateMachine.step(c.stepped, e)
	w.judge.check(w, c, out.changes)
	for _, t := range out.changes {
		w.note("%s: %v -> %v: %s", c.name, t.from, t.to, t.when)
		if t.to == stateContending {
			w.tokens[c.stateMachine.token] = fmt.Sprintf("%s#%d", c.name, len(w.tokens)+1)
		}
		w.changed(c, t)
	}
	if out.reconnect {
		w.note("%s connects anew", c.name)
		for i := range c.links {
			c.followName(i)
		}
	}
	for _, s := range out.sends {
		c.send(s)
	}
	c.subscribe()
	c.setTimer()
	if c.afterStep != nil {
		c.afterStep()
	}
}

func (c *testCandidate) setTimer() {
	wake := c.stateMachine.wake
	if wake == c.wakesAt {
		return
	}
	c.wakes++
	c.wakesAt = wake
	if wake == timing.Never {
		return
	}
	number, life := c.wakes, c.life
	c.world.at(c.clock.when(wake), func() {
		if number == c.wakes {
			c.whenAwake(life, func() {
				c.wakesAt = 0
				c.step(event{kind: eventTick})
			})
		}
	})
}

// A driver reports these errors when no reply arrives.
var (
	errNoAnswer = errors.New("no reply in time")
	errRefused  = fmt.Errorf("connection refused: %w", ErrNotSent)
	errTooLate  = fmt.Errorf("the process was frozen until the request's time was over: %w", ErrNotSent)
)

// send carries a request to its node and the reply back.
func (c *testCandidate) send(s send) {
	w, l, life := c.world, c.links[s.node], c.life
	if w.detailed {
		w.note("  %s -> node %d: %s", c.name, s.node+1, w.describeRequest(s.request))
	}
	c.requests++
	answered := false
	finish := func(r Reply, err error) {
		c.whenAwake(life, func() {
			if answered {
				return
			}
			answered = true
			if s.request.Op == OpTake {
				l.takeFailed = err != nil
			}
			if err == nil {
				r.KnownFor = l.see(r.ServerID, c.local())
			}
			if w.detailed {
				w.note("  node %d -> %s: %s", s.node+1, c.name, w.describeReply(r, err))
			}
			c.step(event{kind: eventReply, sent: s, reply: r, err: err})
		})
	}
	if c.freezeAt > 0 {
		if c.freezeAt--; c.freezeAt == 0 {
			c.freeze()
		}
	}
	if !c.frozen {
		c.transmit(s, l, finish)
		return
	}
	first := len(c.held) == 0
	c.whenAwake(life, func() {
		if !first && c.local() > s.until { // a driver checks the time before it sends a request, and may freeze in between
			finish(Reply{}, errTooLate)
			return
		}
		c.transmit(s, l, finish)
	})
}

func (c *testCandidate) transmit(s send, l *link, finish func(Reply, error)) {
	w := c.world
	if l.refused {
		w.at(w.now, func() { finish(Reply{}, errRefused) })
		return
	}
	w.at(c.clock.when(s.until), func() { finish(Reply{}, errNoAnswer) })
	if s.request.Op == OpTake {
		l.lastTake = w.now
	}
	if l.cut {
		return
	}
	l.lastRequest = max(l.lastRequest, w.now+l.trip(w))
	node := l.node
	w.at(l.lastRequest, func() {
		node.whenFree(w, func() {
			reply, err := node.execute(w.now, s.request, func(n Notice) { w.publish(node, s.request.Keys, n) })
			if wrote := reply.Outcome.grants() || reply.Outcome == Released; wrote {
				node.syncedAt = w.now + node.syncTakes
			}
			if l.cut || l.deaf {
				return
			}
			l.lastReply = max(l.lastReply, max(w.now, node.syncedAt)+l.trip(w))
			w.at(l.lastReply, func() { finish(reply, err) })
		})
	})
}

// whenFree calls do when the node has done its earlier work.
func (n *memoryNode) whenFree(w *world, do func()) {
	if w.now < n.syncedAt {
		w.at(n.syncedAt, func() { n.whenFree(w, do) })
		return
	}
	if n.work == 0 {
		n.whenAwake(do)
		return
	}
	n.busyUntil = max(n.busyUntil, w.now) + n.work
	w.at(n.busyUntil, func() { n.whenAwake(do) })
}

// trip returns how long the next message takes.
func (l *link) trip(w *world) time.Duration {
	if l.jitter == 0 {
		return l.oneWay
	}
	return l.oneWay + time.Duration(w.random.Uint64()%uint64(l.jitter))
}

// subscribe subscribes to the nodes, or unsubscribes, as stateMachine.channel says.
func (c *testCandidate) subscribe() {
	if c.channel == c.stateMachine.channel() {
		return
	}
	c.channel = c.stateMachine.channel()
	for i := range c.links {
		c.links[i].channel = ""
		if c.channel != "" {
			c.subscribeAt(i)
		}
	}
}

func (c *testCandidate) subscribeAt(i int) {
	w, l, life := c.world, c.links[i], c.life
	w.in(l.oneWay, func() {
		if life == c.life && !l.cut && !l.refused {
			l.channel = c.channel
		}
	})
	w.in(2*l.oneWay, func() { c.notice(i, life, Notice{Subscribed: true}) })
}

func (c *testCandidate) notice(i, life int, n Notice) {
	c.whenAwake(life, func() {
		if c.links[i].channel == "" {
			return
		}
		if !n.Subscribed && c.world.detailed {
			text := fmt.Sprintf("  node %d -> %s: notice %q", i+1, c.name, n.Message)
			if n.Before > 0 {
				text += fmt.Sprintf(", after %d others", n.Before)
			}
			c.world.note("%s", text)
		}
		c.step(event{kind: eventNotice, node: i, notice: n})
	})
}

func (w *world) publish(node *memoryNode, keys Keys, n Notice) {
	receivers := 0
	for k := NoticeChannels; k > 0 && receivers < EnoughReceivers; k-- {
		channel, n := keys.NoticeChannel(k-1), n
		n.Before = receivers
		for _, c := range w.candidates {
			for i, l := range c.links {
				if l.node != node || l.channel != channel {
					continue
				}
				receivers++ // a node does not know that a link is cut
				if life := c.life; !l.cut && !l.noNotices {
					w.in(l.trip(w)+l.noticeDelay, func() { c.notice(i, life, n) })
				}
			}
		}
	}
}

// restart restarts a node without its data.
func (w *world) restart(n *memoryNode) {
	w.emptied = w.now
	n.restart(w.now, false)
	for _, c := range w.candidates {
		for i, l := range c.links {
			if l.node != n {
				continue
			}
			c.followName(i)
			c.reconnect(l)
			if c.channel != "" {
				c.subscribeAt(i)
			}
		}
	}
}

// followName moves the connection to node i, if the DNS gives the candidate another server for it.
func (c *testCandidate) followName(i int) {
	if l := c.links[i]; l.answer != nil && l.answer != l.node {
		l.node, l.channel = l.answer, ""
		if c.channel != "" {
			c.subscribeAt(i)
		}
	}
}

// reconnect connects to a new server without a request, as package redisnode does.
func (c *testCandidate) reconnect(l *link) {
	life := c.life
	c.world.in(2*l.oneWay, func() {
		c.whenAwake(life, func() {
			if !c.dead && !l.cut && !l.deaf && !l.refused && !l.node.frozen {
				l.see(l.node.serverID, c.local())
			}
		})
	})
}

func (w *world) note(format string, args ...any) {
	if w.log != nil {
		w.log(fmt.Sprintf("%-8v ", w.now-worldStart) + fmt.Sprintf(format, args...))
	}
}

func (w *world) describeRequest(r Request) string {
	words := []string{string(r.Op)}
	if r.Token != "" {
		words = append(words, w.tokens[r.Token])
	}
	if r.Fence != 0 {
		words = append(words, fmt.Sprintf("fence=%d", r.Fence))
	}
	if r.HaveVote {
		words = append(words, "with a vote")
	}
	if r.Record != "" {
		words = append(words, "and record that the run has succeeded")
	}
	if r.Notice != "" {
		words = append(words, "and publish "+r.Notice)
	}
	return strings.Join(words, " ")
}

func (w *world) describeReply(r Reply, err error) string {
	if err != nil {
		return err.Error()
	}
	s := [...]string{"none", "taken", "extended", "held", "absent", "late", "released", "gone"}[r.Outcome]
	switch {
	case r.Outcome == Held:
		s += fmt.Sprintf(" by %s for %v", w.tokens[r.Owner], r.PTTL)
	case r.Outcome.grants() && r.Fence != 0:
		s += fmt.Sprintf(" fence=%d", r.Fence)
	}
	if r.InQuarantine {
		s += ", in quarantine"
	}
	if r.Record != "" {
		s += ", record: " + r.Record
	}
	return s
}

// task is a function that the world calls at a set time.
type task struct {
	at    time.Duration
	order int // the order among tasks of the same time
	do    func()
}

// schedule is a binary heap. container/heap would allocate memory for each task.
type schedule []task

func (s schedule) before(i, j int) bool {
	return s[i].at < s[j].at || s[i].at == s[j].at && s[i].order < s[j].order
}

func (s *schedule) push(t task) {
	*s = append(*s, t)
	h := *s
	for i := len(h) - 1; i > 0 && h.before(i, (i-1)/2); i = (i - 1) / 2 {
		h[i], h[(i-1)/2] = h[(i-1)/2], h[i]
	}
}

func (s *schedule) pop() task {
	h := *s
	last := len(h) - 1
	first := h[0]
	h[0], h[last] = h[last], task{}
	h = h[:last]
	*s = h
	for i := 0; ; {
		next := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h); child++ {
			if h.before(child, next) {
				next = child
			}
		}
		if next == i {
			return first
		}
		h[i], h[next] = h[next], h[i]
		i = next
	}
}

func (w *world) candidate(name string) *testCandidate {
	return w.addCandidate(name, w.nodes, w.opt)
}

// addNode adds a server that no candidate knows yet.
func (w *world) addNode() *memoryNode {
	n := newMemoryNode(len(w.nodes), w.now)
	w.nodes = append(w.nodes, n)
	return n
}
