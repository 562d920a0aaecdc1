package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// activation names a candidate that became active, in a line of the demo or in a reply of an
// endpoint.
type activation struct {
	name  string
	token uint64
}

// answers collects the activations that the endpoints report.
type answers struct {
	mu      sync.Mutex
	seen    map[activation]bool
	changed chan struct{} // closed at each change
}

func (h *answers) add(e activation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seen[e] = true
	close(h.changed)
	h.changed = make(chan struct{})
}

// await waits until an endpoint reports the activation.
func (h *answers) await(e activation) bool {
	timeout := time.After(30 * time.Second)
	for {
		h.mu.Lock()
		has, news := h.seen[e], h.changed
		h.mu.Unlock()
		if has {
			return true
		}
		select {
		case <-news:
		case <-timeout:
			return false
		}
	}
}

var (
	endpoint = regexp.MustCompile(`^(candidate-\d) +(http://\S+)/v1/leadership$`)
	active   = regexp.MustCompile(`^[\d:.]{12}  (candidate-\d) +active: (\S+) in (.*), token (\d+)$`)
	client   = &http.Client{}
)

// follow reads one candidate's stream of changes until ctx ends. It reconnects after a crash of the
// candidate.
func (h *answers) follow(ctx context.Context, url string) {
	for ctx.Err() == nil {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"?watch=true", http.NoBody)
		if err != nil {
			return
		}
		resp, err := client.Do(req)
		if err != nil {
			continue
		}
		h.read(resp.Body)
		resp.Body.Close()
	}
}

func (h *answers) read(body io.Reader) {
	lines := bufio.NewScanner(body)
	for lines.Scan() {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		var doc struct {
			Identity     string
			Active       bool
			FencingToken uint64
		}
		if ok && json.Unmarshal([]byte(data), &doc) == nil && doc.Active {
			h.add(activation{doc.Identity, doc.FencingToken})
		}
	}
}

// requestStepDown asks a candidate to step down, and reports whether it agrees.
func requestStepDown(t *testing.T, url string) bool {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/v1/step-down?for=1h", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatalf("step-down: %v", err)
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusAccepted
}

// demoOutput is what the demo printed.
type demoOutput struct {
	urls        map[string]string // of the candidates
	example     string            // the command for a step-down
	firstEvent  int               // the number of its line
	activations []activation
	causes      []string        // of the activations
	gaps        []time.Duration // for which no candidate was active before each activation
}

// readDemo reads the demo's output. The demo waits while a line is not read, so it causes no event
// before an endpoint has reported the last activation, and onActive has returned.
func readDemo(t *testing.T, out io.Reader, onActive func(url string, n int)) demoOutput {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var followers sync.WaitGroup
	defer followers.Wait()
	defer cancel()
	answers := &answers{seen: map[activation]bool{}, changed: make(chan struct{})}
	got := demoOutput{urls: map[string]string{}}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		t.Log(lines.Text())
		// On an overloaded machine, the reason for a lost lease may be longer.
		if len(lines.Text()) > 80 && !strings.Contains(lines.Text(), "standby: ") {
			t.Errorf("the line %q has more than 80 columns", lines.Text())
		}
		if strings.Contains(lines.Text(), " # ") {
			t.Errorf("the line %q has a comment, which an interactive zsh passes to the command", lines.Text())
		}
		if len(got.activations) == 0 {
			got.firstEvent++
		}
		if m := endpoint.FindStringSubmatch(lines.Text()); m != nil {
			got.urls[m[1]] = m[2]
			followers.Go(func() { answers.follow(ctx, m[2]+"/v1/leadership") })
		}
		if strings.Contains(lines.Text(), "for a in ") {
			got.example = lines.Text()
		}
		if m := active.FindStringSubmatch(lines.Text()); m != nil {
			now := got.add(t, m)
			if !answers.await(now) {
				t.Errorf("printed that %s is active with token %d, but no endpoint reported it", now.name, now.token)
			}
			onActive(got.urls[now.name], len(got.activations))
		}
	}
	return got
}

// add records a line that matches the expression active.
func (o *demoOutput) add(t *testing.T, match []string) activation {
	t.Helper()
	gap, gapErr := time.ParseDuration(strings.ReplaceAll(match[3], " ", ""))
	token, tokenErr := strconv.ParseUint(match[4], 10, 64)
	if err := errors.Join(gapErr, tokenErr); err != nil {
		t.Fatal(err)
	}
	now := activation{match[1], token}
	o.activations, o.causes, o.gaps = append(o.activations, now), append(o.causes, match[2]), append(o.gaps, gap)
	return now
}

// runDemo runs the demo until it ends or ctx ends. onActive gets the address of each new holder,
// and the number of its term.
func runDemo(ctx context.Context, t *testing.T, onActive func(url string, n int), flags ...string) demoOutput {
	t.Helper()
	out, in := io.Pipe()
	var stderr strings.Builder
	code := make(chan int, 1)
	go func() {
		code <- Run(ctx, "", append([]string{"podlease", "demo"}, flags...), nil, in, &stderr)
		in.Close()
	}()
	got := readDemo(t, out, onActive)
	if got := <-code; got != 0 {
		t.Fatalf("exit code %d, want 0: %s", got, stderr.String())
	}
	return got
}

func TestDemoOutputAgreesWithItsEndpoints(t *testing.T) {
	const ttl = 5 * time.Second
	got := runDemo(t.Context(), t, func(string, int) {}, "--once", "--ttl="+ttl.String(), "--interval=100ms")
	if got.firstEvent > 16 {
		t.Errorf("the first event is in line %d, want 8 events on a screen of 24 lines", got.firstEvent)
	}
	for name, url := range got.urls {
		if !strings.Contains(got.example, strings.TrimPrefix(url, "http://")) {
			t.Errorf("the example of a step-down is %q: it does not reach %s", got.example, name)
		}
	}
	// On an overloaded machine the lease may also expire, which is printed as a take-over.
	causes := slices.DeleteFunc(slices.Clone(got.causes), func(c string) bool { return c == "take-over" })
	if got, want := strings.Join(causes, " "), "election hand-over fail-over"; got != want {
		t.Errorf("printed %q, want %q", got, want)
	}
	for i := 1; i < len(got.activations); i++ {
		last, now := got.activations[i-1], got.activations[i]
		// The demo's step-down lasts two TTLs.
		mayReturn := got.causes[i] == "take-over" || got.causes[i] == "hand-over" && got.gaps[i] >= 2*ttl
		if now.token <= last.token || now.name == last.name && !mayReturn {
			t.Errorf("%+v follows %+v: want another candidate and a larger token", now, last)
		}
	}
}

func TestDemoHandsOverWhenAUserAsks(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	got := runDemo(ctx, t, func(url string, n int) {
		if n > 1 || !requestStepDown(t, url) {
			cancel()
		}
	}, "--ttl=30s", "--interval=1h")
	if got, want := strings.Join(got.causes, " "), "election hand-over"; got != want {
		t.Fatalf("printed %q, want %q", got, want)
	}
	if last, now := got.activations[0], got.activations[1]; now.token <= last.token || now.name == last.name {
		t.Errorf("%+v follows %+v: want another candidate and a larger token", now, last)
	}
}

func TestDemoEndsCleanlyWhenInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out, in := io.Pipe()
	var stderr strings.Builder
	code := make(chan int, 1)
	go func() {
		code <- Run(ctx, "", []string{"podlease", "demo"}, nil, in, &stderr)
		in.Close()
	}()
	last := ""
	for lines := bufio.NewScanner(out); lines.Scan(); last = lines.Text() {
		if active.MatchString(lines.Text()) {
			cancel() // as Ctrl-C does
		}
		if strings.Contains(lines.Text(), "\x1b") {
			t.Errorf("colour without a terminal: %q", lines.Text())
		}
	}
	select {
	case got := <-code:
		if got != 0 {
			t.Errorf("exit code %d, want 0: %s", got, stderr.String())
		}
	case <-time.After(time.Minute):
		t.Fatal("the demo did not end")
	}
	if want := "The demo ends, and the holder releases the lock."; last != want {
		t.Errorf("last line %q, want %q", last, want)
	}
}
