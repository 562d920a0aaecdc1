package sidebyside_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	. "github.com/onsi/gomega"
)

// queries is a client of postgres.yaml. It connects twice a second with psql.
var queries = &client{500 * time.Millisecond, 15 * time.Second, func(ctx context.Context, s *side) error {
	_, err := s.psql(ctx, "SELECT 1")
	return err
}}

func (s *side) psql(ctx context.Context, query string) (string, error) {
	found, err := filepath.Glob(s.cluster.root + "/usr/lib/postgresql/*/bin/psql")
	if err != nil {
		return "", err
	}
	return s.program(ctx, strings.TrimPrefix(strings.Join(found, ""), s.cluster.root), "--no-psqlrc", "--tuples-only",
		"postgresql://nobody@"+s.address+"/postgres?sslmode=disable&gssencmode=disable", "--command", query)
}

// withOpenSession causes an event while a client keeps a session, as a connection pool does. After
// SIGTERM, PostgreSQL would wait for that session.
func withOpenSession(event func(*side)) func(*side) {
	return func(s *side) {
		ctx, cancel := context.WithCancel(s.ctx)
		var session sync.WaitGroup
		defer session.Wait()
		defer cancel()
		session.Go(func() { _, _ = s.psql(ctx, "SELECT pg_sleep(3600)") }) // the event ends it with an error
		s.Eventually(s.psql).WithContext(ctx).WithTimeout(timeout).WithPolling(poll).
			WithArguments("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'").Should(Equal("1"))
		event(s)
	}
}

const noRecovery = "no crash recovery"

// crashRecovery is an outcome. It says whether PostgreSQL was killed.
func crashRecovery(s *side) string {
	log, err := os.ReadFile(filepath.Join(s.journal.Dir, "postgres.log"))
	s.Expect(err).NotTo(HaveOccurred())
	s.Expect(bytes.Count(log, []byte("ready to accept connections"))).To(BeNumerically(">", 1), "%s", log)
	if bytes.Contains(log, []byte("automatic recovery in progress")) {
		return "a crash recovery"
	}
	return noRecovery
}
