package sidebyside_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/testkit/journal"
	"github.com/podlease/podlease/internal/testkit/netns"

	. "github.com/onsi/gomega"
)

// The clients of the charts' programs.

func prometheusUser() (*client, func(*side)) { return get("/api/v1/query?query=up"), nil }

func pushgatewayUser() (*client, func(*side)) {
	c := get("")
	c.request = func(ctx context.Context, s *side) error {
		return s.send(ctx, http.MethodPost, "/metrics/job/backup", "last_success 1\n")
	}
	return c, nil
}

// uncachedDNS is an address of CoreDNS in test/cluster/coredns.yaml. With the cache, each side would dial
// deleted Pods for a random part of 30 s after a rollout, and that would hide a slow hand-over.
const uncachedDNS = "10.96.0.10:54"

// mosquittoUser publishes to any address of the headless Service, and waits for the acknowledgement.
func mosquittoUser() (*client, func(*side)) {
	dns := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return netns.Dialer(netns.OfNode(safeNode), uncachedDNS)(ctx)
	}}
	return &client{500 * time.Millisecond, 15 * time.Second, func(ctx context.Context, s *side) error {
		found, err := dns.LookupIP(ctx, "ip4", "mosquitto."+s.namespace+".svc.cluster.local.")
		if err != nil {
			return err
		}
		const (
			connect, publish = "\x10\x0c\x00\x04MQTT\x04\x02\x00\x3c\x00\x00", "\x32\x06\x00\x01a\x00\x01b"
			accepted, stored = "\x20\x02\x00\x00", "\x40\x02\x00\x01"
			disconnect       = "\xe0\x00"
		)
		return converse(ctx, found[rand.N(len(found))].String()+":1883", connect+publish, accepted+stored, disconnect)
	}}, nil
}

// converse sends a question from safeNode, and reads until the wanted text. A client program for
// each request would take the processor from the Pods.
func converse(ctx context.Context, address, question, want, goodbye string) error {
	conn, err := netns.Dialer(netns.OfNode(safeNode), address)(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if _, err := io.WriteString(conn, question); err != nil {
		return err
	}
	for answer, more := "", make([]byte, 4096); !strings.Contains(answer, want); {
		n, err := conn.Read(more)
		if answer += string(more[:n]); err != nil {
			return fmt.Errorf("%w after %q", err, answer[max(0, len(answer)-120):])
		}
	}
	_, _ = io.WriteString(conn, goodbye) // the request has succeeded already
	return nil
}

// ledger has the IDs of the writes that a program has acknowledged.
type ledger struct {
	mu  sync.Mutex
	ids []string
}

// client returns a client that writes a new ID with each request.
func (l *ledger) client(interval time.Duration, write func(ctx context.Context, s *side, id string) error) *client {
	return &client{interval, 15 * time.Second, func(ctx context.Context, s *side) error {
		id := fmt.Sprintf("write-%016x", rand.Uint64())
		if err := write(ctx, s, id); err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.ids = append(l.ids, id)
		return nil
	}}
}

// expectIn fails unless read returns each ID.
func (l *ledger) expectIn(s *side, read func() (string, error)) {
	l.mu.Lock()
	acknowledged := slices.Clone(l.ids)
	l.mu.Unlock()
	stored, err := read()
	s.Expect(err).NotTo(HaveOccurred())
	s.Expect(acknowledged).NotTo(BeEmpty())
	s.Expect(slices.DeleteFunc(acknowledged, func(id string) bool { return strings.Contains(stored, id) })).
		To(BeEmpty(), "the program has lost acknowledged writes")
}

// postgresUser inserts rows. The journal has a job for each migration.
func postgresUser() (*client, func(*side)) {
	var writes ledger
	insert := func(ctx context.Context, s *side, id string) error {
		sized := func(body string) string {
			return string(binary.BigEndian.AppendUint32(nil, uint32(4+len(body)))) + body
		}
		startup := sized("\x00\x03\x00\x00user\x00nobody\x00database\x00postgres\x00\x00")
		query := "Q" + sized("INSERT INTO writes VALUES ('"+id+"')\x00")
		return converse(ctx, s.address, startup+query, "C"+sized("INSERT 0 1\x00"), "X"+sized(""))
	}
	return writes.client(500*time.Millisecond, insert), func(s *side) {
		writes.expectIn(s, func() (string, error) { return s.psql(s.ctx, "SELECT id FROM writes") })
		migrations := journal.Terms(s.notes())
		s.Expect(len(migrations)).To(BeNumerically(">", 1))
		for _, m := range migrations {
			during := func(q request) bool { return q.err == nil && q.sent > m.From && q.ended < m.Until }
			s.Expect(slices.ContainsFunc(s.requests.all(), during)).To(BeFalse(), "%s has migrated live data", m.Writer)
		}
	}
}

// etcdUser puts keys. etcd 3.4 cuts its open calls when it stops, also without podlease.
func etcdUser() (*client, func(*side)) {
	var writes ledger
	put := func(ctx context.Context, s *side, id string) error {
		putRequest := append([]byte{1<<3 | 2, byte(len(id))}, id...) // field 1 is the key
		return s.callGRPC(ctx, s.callers[0].Transport, "/etcdserverpb.KV/Put", putRequest)
	}
	return writes.client(200*time.Millisecond, put), func(s *side) {
		writes.expectIn(s, func() (string, error) {
			return s.program(s.ctx, "etcdctl", "--endpoints", s.address, "--dial-timeout=1m", "--command-timeout=1m",
				"get", "--prefix", "--keys-only", "write-")
		})
	}
}
