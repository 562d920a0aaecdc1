package cli

import (
	"bufio"
	"context"
	"encoding/json"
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

func (h *answers) has(e activation) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.seen[e]
}

var (
	endpoint = regexp.MustCompile(`^(candidate-\d) +(http://\S+)/v1/leadership$`)
	active   = regexp.MustCompile(`^[\d:.]{12}  (candidate-\d) +active: (\S+) in .*, token (\d+)$`)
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
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/v1/step-down?for=1s", http.NoBody)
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
	causes      []string // of the activations
}

// readDemo reads the demo's output. At the first activation it also asks for a step-down, as a user
// may do.
func readDemo(t *testing.T, out io.Reader, answers *answers, onURL func(url string)) demoOutput {
	t.Helper()
	got := demoOutput{urls: map[string]string{}}
	steppedDown := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		t.Log(lines.Text())
		// On an overloaded machine, the reason for a lost lease may be longer.
		if len(lines.Text()) > 80 && !strings.Contains(lines.Text(), "standby: ") {
			t.Errorf("the line %q has more than 80 columns", lines.Text())
		}
		if len(got.activations) == 0 {
			got.firstEvent++
		}
		if m := endpoint.FindStringSubmatch(lines.Text()); m != nil {
			got.urls[m[1]] = m[2]
			onURL(m[2])
		}
		if strings.Contains(lines.Text(), "for a in ") {
			got.example = lines.Text()
		}
		if m := active.FindStringSubmatch(lines.Text()); m != nil {
			token, err := strconv.ParseUint(m[3], 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			now := activation{m[1], token}
			got.activations, got.causes = append(got.activations, now), append(got.causes, m[2])
			// A holder that has lost the lease in the meantime refuses, so the next one is asked.
			steppedDown = steppedDown || answers.await(now) && requestStepDown(t, got.urls[m[1]])
		}
	}
	return got
}

func TestDemoOutputAgreesWithItsEndpoints(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var followers sync.WaitGroup
	defer followers.Wait()
	defer cancel()
	out, in := io.Pipe()
	var stderr strings.Builder
	code := make(chan int, 1)
	go func() {
		code <- Run(ctx, "", []string{"podlease", "demo", "--once", "--ttl=1s", "--interval=1s"}, nil, in, &stderr)
		in.Close()
	}()

	answers := &answers{seen: map[activation]bool{}, changed: make(chan struct{})}
	got := readDemo(t, out, answers, func(url string) {
		followers.Go(func() { answers.follow(ctx, url+"/v1/leadership") })
	})
	if got.firstEvent > 16 {
		t.Errorf("the first event is in line %d, want 8 events on a screen of 24 lines", got.firstEvent)
	}
	for name, url := range got.urls {
		if !strings.Contains(got.example, strings.TrimPrefix(url, "http://")) {
			t.Errorf("the example of a step-down is %q: it does not reach %s", got.example, name)
		}
	}
	if got := <-code; got != 0 {
		t.Fatalf("exit code %d, want 0: %s", got, stderr.String())
	}
	// On an overloaded machine the lease may also expire, which is printed as a take-over.
	causes := slices.DeleteFunc(slices.Clone(got.causes), func(c string) bool { return c == "take-over" })
	if got, want := strings.Join(causes, " "), "election hand-over hand-over fail-over"; got != want {
		t.Errorf("printed %q, want %q", got, want)
	}
	for i, now := range got.activations {
		if !answers.has(now) {
			t.Errorf("printed that %s is active with token %d, but no endpoint reported it", now.name, now.token)
		}
		if i == 0 {
			continue
		}
		last := got.activations[i-1]
		if now.token <= last.token || now.name == last.name && got.causes[i] != "take-over" {
			t.Errorf("%+v follows %+v: want another candidate and a larger token", now, last)
		}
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
