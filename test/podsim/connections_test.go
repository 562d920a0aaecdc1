package podsim_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// The sidecar's addresses in each Pod.
const statusAddress, controlAddress = "127.0.0.1:8484", "127.0.0.1:8485"

const (
	requestTimeout = 500 * ms
	permitPath     = "/v1/command/running"
)

// connection carries one request from a process to its sidecar's handler, and the reply back. The
// sidecar may handle a request although the sender gets an error. Requests may overtake each other.
type connection struct {
	name    string
	client  *process
	server  *sidecar
	request *http.Request

	// The client's end. A closed channel is a broken connection.
	response chan *http.Response
	chunks   chan []byte // of a reply that stays open
	unread   []byte

	// The server's end.
	header    http.Header
	status    int
	unsent    bytes.Buffer
	arrivesAt time.Duration // the last part of the reply
	hangUp    context.CancelFunc
	lost      bool // no more of the reply is sent
}

// RoundTrip implements http.RoundTripper.
func (p *process) RoundTrip(r *http.Request) (*http.Response, error) {
	x := &connection{client: p, request: r, response: make(chan *http.Response, 1)}
	p.post(r.URL.RequestURI(), x.send)
	select {
	case response, open := <-x.response:
		if !open {
			return nil, syscall.ECONNRESET
		}
		return response, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func (x *connection) send() {
	p := x.client
	if x.request.Context().Err() != nil { // the process was frozen for so long
		return
	}
	h := p.takeHiccup(x.request.URL.Path)
	refusedByChance := func() bool { return p.refuses > 0 && p.chance(70) } // each call draws a number
	if x.server = p.sidecar; !x.server.lives() || h.fails || refusedByChance() {
		x.arrive(func() { close(x.response) })
		return
	}
	x.server.in(p.latency()+h.requestTakes, func() {
		x.header, x.lost, x.arrivesAt = http.Header{}, p.refuses > 0, p.now+h.replyTakes
		x.serve()
	})
}

// serve runs the handler. Only one that waits needs a goroutine.
func (x *connection) serve() {
	c, u := x.server, x.request.URL
	if u.Path != "/v1/command" && u.Path != "/v1/command/stopping" && !u.Query().Has("watch") {
		c.handler(u.Host, "").ServeHTTP(x, x.request.WithContext(c.alive))
		x.finish()
		return
	}
	var ctx context.Context
	ctx, x.hangUp = context.WithCancel(c.alive)
	x.name, c.open = fmt.Sprint(u.Path, c.nextNumber()), append(c.open, x)
	context.AfterFunc(x.request.Context(), func() { c.post(x.name+" closed", x.hangUp) })
	c.spawn(func() {
		c.handler(u.Host, x.name).ServeHTTP(x, x.request.WithContext(ctx))
		c.post(x.name, x.finish)
	})
}

// Header implements http.ResponseWriter.
func (x *connection) Header() http.Header { return x.header }

// WriteHeader implements http.ResponseWriter.
func (x *connection) WriteHeader(status int) { x.status = status }

// Write implements http.ResponseWriter.
func (x *connection) Write(b []byte) (int, error) { return x.unsent.Write(b) }

// Flush implements http.Flusher.
func (x *connection) Flush() {
	if x.lost {
		return
	}
	if x.chunks == nil {
		x.chunks = make(chan []byte, 1)
		x.respond(x)
	}
	if chunk := bytes.Clone(x.unsent.Next(x.unsent.Len())); len(chunk) > 0 {
		x.arrive(func() {
			if x.request.Context().Err() == nil {
				x.chunks <- chunk
			}
		})
	}
}

// finish sends what is left when the handler has returned.
func (x *connection) finish() {
	if x.chunks == nil && !x.lost {
		x.respond(&x.unsent)
		x.lost = true
	}
	x.close()
}

// close ends the connection at both ends.
func (x *connection) close() {
	c := x.server
	c.open = slices.DeleteFunc(c.open, func(o *connection) bool { return o == x })
	if x.hangUp != nil {
		c.in(0, func() { x.hangUp(); c.settle() })
	}
	switch {
	case x.lost:
	case x.chunks != nil:
		x.arrive(func() { close(x.chunks) })
	default:
		x.arrive(func() { close(x.response) })
	}
	x.lost = true
}

func (x *connection) respond(body io.Reader) {
	response := &http.Response{StatusCode: max(x.status, http.StatusOK), Header: x.header, Body: io.NopCloser(body)}
	x.arrive(func() { x.response <- response })
}

// arrive passes a part of the reply to the client, after the parts before.
func (x *connection) arrive(part func()) {
	p := x.client
	x.arrivesAt = max(x.arrivesAt, p.now+p.latency()+p.upTo(ms/2))
	p.after(x.arrivesAt-p.now, func() { p.deliver(func() { part(); p.settle() }) })
}

// Read implements io.Reader for a reply that stays open.
func (x *connection) Read(b []byte) (int, error) {
	if len(x.unread) == 0 {
		select {
		case x.unread = <-x.chunks:
		case <-x.request.Context().Done():
		}
	}
	if len(x.unread) == 0 {
		return 0, io.EOF
	}
	n := copy(b, x.unread)
	x.unread = x.unread[n:]
	return n, nil
}

// control sends the request of a hook or of the app to the control handler. Call it in the sidecar.
func (c *sidecar) control(path string, fromHook bool) {
	r, err := http.NewRequestWithContext(c.alive, http.MethodPost, "http://"+controlAddress+path, http.NoBody)
	if err != nil {
		panic(err)
	}
	if fromHook {
		r.Header.Set(sidecarclient.HookHeader, "true")
	}
	c.handler(controlAddress, "").ServeHTTP(&connection{header: http.Header{}}, r)
}

// hiccup is what happens to a single request. No rule accepts it as an excuse.
type hiccup struct {
	path                     string // of that request; empty for the next one
	fails                    bool
	requestTakes, replyTakes time.Duration
}

// hiccupGap is the least time between two hiccups of a Pod.
const hiccupGap = 3 * s

func (p *pod) setHiccup(path string) {
	late := p.upTo(3 * requestTimeout)
	p.hiccup = pick(p.world, &hiccup{fails: true}, &hiccup{requestTakes: late}, &hiccup{replyTakes: late})
	p.hiccup.path = path
}

// takeHiccup returns the zero value for most requests.
func (p *pod) takeHiccup(path string) hiccup {
	h := p.hiccup
	ofOtherPath := h != nil && h.path != "" && h.path != path
	if h == nil || ofOtherPath || p.now < p.hiccupAt+hiccupGap {
		return hiccup{}
	}
	p.note("a hiccup hits %s: %+v", path, *h)
	p.hiccup, p.hiccupAt = nil, p.now
	if path == "/v1/stopped" || path == "/v1/command/ended" { // without the confirmation, the permit has to end
		p.unconfirmedAt = p.now
	}
	return *h
}

// closeAll closes the connections whose handlers wait.
func (c *sidecar) closeAll() {
	for len(c.open) > 0 {
		c.open[0].close()
	}
}
