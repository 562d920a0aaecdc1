package podstatus

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/client-go/transport"

	"github.com/podlease/podlease/internal/sidecar/apiserver"
	"github.com/podlease/podlease/pkg/election"
)

var ownPod = Pod{Namespace: "shop", Name: "orders-x1", UID: "u-1"}

// fakeCandidate is a Source. The test sets its leadership.
type fakeCandidate struct {
	mu         sync.Mutex
	leadership election.Leadership
	endsAt     time.Time // the end of the term
	changed    chan struct{}
}

func newFakeCandidate() *fakeCandidate {
	standby := election.Leadership{Role: election.Standby, Since: time.Now()}
	return &fakeCandidate{changed: make(chan struct{}), leadership: standby}
}

func (c *fakeCandidate) Leadership() election.Leadership {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.leadership
	if l.Active() {
		l.ValidFor = time.Until(c.endsAt)
		if l.ValidFor <= 0 {
			return election.Leadership{Role: election.Standby, Since: c.endsAt}
		}
	}
	return l
}

func (c *fakeCandidate) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *fakeCandidate) set(l election.Leadership, validFor time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.Since = time.Now()
	c.leadership, c.endsAt = l, time.Now().Add(validFor)
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *fakeCandidate) elect(token uint64) {
	c.set(election.Leadership{Role: election.Active, FencingToken: token}, time.Hour)
}

// renew extends the term. As with a real candidate, that closes no channel.
func (c *fakeCandidate) renew(validFor time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endsAt = time.Now().Add(validFor)
}

func (c *fakeCandidate) lose() { c.set(election.Leadership{Role: election.Standby}, 0) }

// fakeAPIServer simulates an API server with one Pod.
type fakeAPIServer struct {
	mu          sync.Mutex
	labels      map[string]string
	annotations map[string]string
	conditions  map[string]string
	requests    []string     // the body of each request, even if it got no reply
	events      atomic.Int32 // how many the server has stored
	// fault, if not nil, replies in place of the server. If it returns nil, the request gets no
	// reply.
	fault func(*http.Request) *http.Response
	// beforeRead, if not nil, is called before the server reads the body of a request.
	beforeRead func()
	// handshake is the time until a new connection exists.
	handshake time.Duration
}

func newFakeAPIServer() *fakeAPIServer {
	return &fakeAPIServer{labels: map[string]string{}, annotations: map[string]string{}, conditions: map[string]string{}}
}

func (p *fakeAPIServer) client(t *testing.T) *apiserver.Client {
	t.Helper()
	c, err := apiserver.New("https://api.test", &transport.Config{Transport: p})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (p *fakeAPIServer) setHandshake(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handshake = d
}

// RoundTrip implements http.RoundTripper.
func (p *fakeAPIServer) RoundTrip(req *http.Request) (*http.Response, error) {
	p.mu.Lock()
	handshake := p.handshake
	p.mu.Unlock()
	if handshake > 0 {
		select {
		case <-time.After(handshake):
		case <-req.Context().Done():
			return nil, req.Context().Err()
		}
	}
	if p.beforeRead != nil {
		p.beforeRead()
	}
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	p.requests = append(p.requests, string(body))
	fault := p.fault
	p.mu.Unlock()
	req = req.Clone(req.Context())
	req.Body = io.NopCloser(bytes.NewReader(body))
	if fault == nil {
		return p.apply(req), nil
	}
	if resp := fault(req); resp != nil {
		return resp, nil
	}
	<-req.Context().Done()
	return nil, req.Context().Err()
}

func (p *fakeAPIServer) apply(req *http.Request) *http.Response {
	if req.Method == http.MethodPost {
		p.events.Add(1)
		return answer(201, `{}`)
	}
	var patch struct {
		Metadata struct{ Labels, Annotations map[string]*string }
		Status   struct {
			Conditions []struct{ Type, Status string }
		}
	}
	if err := json.NewDecoder(req.Body).Decode(&patch); err != nil {
		return answer(400, err.Error())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	merge(p.labels, patch.Metadata.Labels)
	merge(p.annotations, patch.Metadata.Annotations)
	for _, c := range patch.Status.Conditions {
		p.conditions[c.Type] = c.Status
	}
	pod, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": ownPod.UID, "annotations": p.annotations}})
	if err != nil {
		return answer(500, err.Error())
	}
	return answer(200, string(pod))
}

func merge(into map[string]string, patch map[string]*string) {
	for k, v := range patch {
		if v == nil {
			delete(into, k)
		} else {
			into[k] = *v
		}
	}
}

func (p *fakeAPIServer) setFault(fault func(*http.Request) *http.Response) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = fault
}

func (p *fakeAPIServer) role() string { return p.label(DefaultRoleLabel) }

func (p *fakeAPIServer) label(key string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.labels[key]
}

func (p *fakeAPIServer) annotation(key string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.annotations[key]
}

func (p *fakeAPIServer) overwriteRole(role string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.labels[DefaultRoleLabel] = role
}

func (p *fakeAPIServer) annotate(key, value string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.annotations[key] = value
}

func (p *fakeAPIServer) requestCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.requests)
}

func answer(code int, body string) *http.Response {
	return &http.Response{StatusCode: code, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}
}

func refuse(code int, reason, message string) func(*http.Request) *http.Response {
	return func(*http.Request) *http.Response {
		b, _ := json.Marshal(map[string]any{"kind": "Status", "reason": reason, "message": message})
		return answer(code, string(b))
	}
}

func noReply(*http.Request) *http.Response { return nil }

// startPublisher runs a Publisher until the test ends.
func startPublisher(t *testing.T, p *fakeAPIServer, c *fakeCandidate, gate bool) *Publisher {
	t.Helper()
	pub, err := New(Config{API: p.client(t), Pod: ownPod, ReadinessGate: gate, Log: logr.Discard()})
	if err != nil {
		t.Fatal(err)
	}
	go pub.Run(t.Context(), c)
	return pub
}
