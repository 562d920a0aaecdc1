package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
)

// nodeKeys has the keys of a lock on one node: the owner and the fencing counter. If the owner is
// the constant down, the node does not answer.
type nodeKeys struct {
	owner string
	count uint64
}

const down = "down"

// startNodes starts nodes with these keys, and returns the flag with their addresses.
func startNodes(t *testing.T, nodes []nodeKeys) string {
	t.Helper()
	var addresses []string
	var stopped []*miniredis.Miniredis
	for _, k := range nodes {
		server := miniredis.RunT(t)
		addresses = append(addresses, server.Addr())
		if k.owner == down {
			stopped = append(stopped, server)
			continue
		}
		if k.owner != "" {
			value := fmt.Sprintf("%032x:1:10000:%d:%s", len(k.owner), len(nodes), k.owner)
			if err := server.Set("podlease:orders", value); err != nil {
				t.Fatal(err)
			}
			server.SetTTL("podlease:orders", 10*time.Second)
		}
		if k.count != 0 {
			if err := server.Set("podlease:orders:fence", fmt.Sprint(k.count)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, server := range stopped { // only now, so that no other node gets the same port
		server.Close()
	}
	return "--redis=" + strings.Join(addresses, ",")
}

// status runs podlease status for the lock orders.
func status(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	return podlease(t, nil, append([]string{"status", "orders"}, args...)...)
}

// lockStates are keys on the nodes, with the output of podlease status.
var lockStates = map[string]struct {
	nodes        []nodeKeys
	heading      string
	holder       string
	known        bool
	token, bound uint64
	code         int
}{
	"held, all counters equal": {
		nodes: []nodeKeys{{"a", 7}, {"a", 7}, {"a", 7}}, heading: "held by a, 3 of 3 Redis nodes, fencing token 7",
		holder: "a", known: true, token: 7, bound: 7,
	},
	"held, one counter ahead after a failed attempt": {
		nodes: []nodeKeys{{"a", 7}, {"a", 7}, {"a", 12}}, heading: "held by a, 3 of 3 Redis nodes, fencing token 7",
		holder: "a", known: true, token: 7, bound: 7,
	},
	"held, the counter of another owner's node ahead": {
		nodes: []nodeKeys{{"a", 7}, {"a", 7}, {"b", 12}}, heading: "held by a, 2 of 3 Redis nodes, fencing token 7",
		holder: "a", known: true, token: 7, bound: 7,
	},
	"held, counters differ": {
		nodes:   []nodeKeys{{"a", 7}, {"a", 8}, {"", 8}},
		heading: "held by a, 2 of 3 Redis nodes, the next fencing token is larger than 8",
		holder:  "a", known: true, bound: 8,
	},
	"held without a counter": {
		nodes: []nodeKeys{{"a", 0}, {"a", 0}, {"a", 0}}, heading: "held by a, 3 of 3 Redis nodes", holder: "a", known: true,
	},
	"held, one node is down": {
		nodes: []nodeKeys{{"a", 7}, {"a", 7}, {down, 0}}, heading: "held by a, 2 of 3 Redis nodes, fencing token 7",
		holder: "a", known: true, token: 7, bound: 7,
	},
	"free, one counter ahead": {
		nodes:   []nodeKeys{{"", 7}, {"", 7}, {"", 12}},
		heading: "no holder, 3 of 3 Redis nodes answered, the next fencing token is larger than 7",
		known:   true, bound: 7,
	},
	"free, one node is down": {
		nodes:   []nodeKeys{{"", 7}, {"", 7}, {down, 0}},
		heading: "no holder, 2 of 3 Redis nodes answered, the next fencing token is larger than 7",
		known:   true, bound: 7,
	},
	"one vote, one node is down": {
		nodes:   []nodeKeys{{"a", 7}, {"", 7}, {down, 0}},
		heading: "holder unknown, 2 of 3 Redis nodes answered, the next fencing token is larger than 7",
		bound:   7,
	},
	"votes are split": {
		nodes:   []nodeKeys{{"a", 7}, {"bb", 7}, {"", 7}},
		heading: "no holder, 3 of 3 Redis nodes answered, the next fencing token is larger than 7",
		known:   true, bound: 7,
	},
	"fewer than a quorum answer": {
		nodes: []nodeKeys{{"", 7}, {down, 0}, {down, 0}}, heading: "holder unknown, 1 of 3 Redis nodes answered", code: 1,
	},
	"two of four do not answer": {
		nodes: []nodeKeys{{"", 7}, {"", 7}, {down, 0}, {down, 0}}, heading: "holder unknown, 2 of 4 Redis nodes answered",
		code: 1,
	},
}

func TestStatusShowsHolderAndFencingToken(t *testing.T) {
	for name, tc := range lockStates {
		t.Run(name, func(t *testing.T) {
			nodes := startNodes(t, tc.nodes)
			code, stdout, stderr := status(t, nodes)
			if heading, _, _ := strings.Cut(stdout, "\n"); heading != "LOCK orders: "+tc.heading || code != tc.code {
				t.Errorf("%q, code %d, %q; want %q, code %d", heading, code, stderr, "LOCK orders: "+tc.heading, tc.code)
			}
			_, stdout, _ = status(t, nodes, "-o=json")
			var report struct {
				Locks []struct {
					Holder                  string
					HolderKnown             bool
					TermToken, FencingToken uint64
				}
			}
			if err := json.Unmarshal([]byte(stdout), &report); err != nil || len(report.Locks) != 1 {
				t.Fatalf("%q: %v, want JSON with one lock", stdout, err)
			}
			got := report.Locks[0]
			if got.Holder != tc.holder || got.HolderKnown != tc.known || got.TermToken != tc.token ||
				got.FencingToken != tc.bound {
				t.Errorf("got %+v, want holder %q, known %v, token %d, bound %d", got, tc.holder, tc.known, tc.token, tc.bound)
			}
		})
	}
}

func TestStatusListsNoRecordsOfRunsAndNoOffers(t *testing.T) {
	server := miniredis.RunT(t)
	for _, key := range []string{
		"podlease:report:run:noon", "podlease:report:fence", "podlease:orders:run:noon",
		"podlease:report:offer:ready", "podlease:orders:offer:fallback",
	} {
		if err := server.Set(key, "7"); err != nil {
			t.Fatal(err)
		}
	}
	_, stdout, stderr := podlease(t, nil, "status", "--redis="+server.Addr())
	if strings.Count(stdout, "LOCK ") != 1 || !strings.HasPrefix(stdout, "LOCK report: ") {
		t.Errorf("got %q, %q, want only the lock report", stdout, stderr)
	}
}

func TestWatchShowsTheTimeAboveEachTable(t *testing.T) {
	nodes := startNodes(t, []nodeKeys{{"a", 7}})
	when := regexp.MustCompile(`^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d [+-]\d{4}$`)
	for output, frame := range map[string]string{"table": "LOCK orders", "json": `{"locks"`, "yaml": "---"} {
		t.Run(output, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			out, in := io.Pipe()
			var stderr strings.Builder
			code := make(chan int, 1)
			go func() {
				args := []string{"podlease", "status", "orders", nodes, "--watch", "--interval=100ms", "-o", output}
				code <- Run(ctx, "", args, nil, in, &stderr)
				in.Close()
			}()
			frames, before := 0, ""
			for lines := bufio.NewScanner(out); lines.Scan(); before = lines.Text() {
				if !strings.HasPrefix(lines.Text(), frame) {
					continue
				}
				if when.MatchString(before) != (output == "table") {
					t.Errorf("%q comes after %q", lines.Text(), before)
				}
				if frames++; frames == 3 {
					cancel() // as Ctrl-C does
				}
			}
			if got := <-code; got != 0 || frames < 3 {
				t.Errorf("code %d after %d outputs, want 0 after at least 3: %s", got, frames, stderr.String())
			}
		})
	}
	if _, stdout, _ := status(t, nodes); !strings.HasPrefix(stdout, "LOCK ") {
		t.Errorf("output %q without --watch, want no time", stdout)
	}
}
