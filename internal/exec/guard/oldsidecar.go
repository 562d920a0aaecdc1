//go:build unix

package guard

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"syscall"

	"github.com/podlease/podlease/internal/pod/sidecarclient"
	"github.com/podlease/podlease/pkg/election"
)

// lifeline takes the place of a permit beside a sidecar of a release without permits. It is an open
// request, during which that sidecar does not release the lease. The guard meets such a sidecar
// because the two can come from different images, which users pin separately.
type lifeline struct {
	start uint64
	conn  syscall.Conn // nil if the sidecar is so old that it knows no such request
	end   func()
}

// askOldSidecar returns the state of a sidecar without permits as a permit.
func (s *Sidecar) askOldSidecar(ctx context.Context, start Start) (sidecarclient.Leadership, error) {
	line := s.currentLifeline()
	if line.start != start.Number {
		var err error
		line, err = s.openLifeline(ctx, start)
		if err != nil {
			return sidecarclient.Leadership{}, s.controlError(err)
		}
		s.swapLifeline(line).close()
		if s.start.get().Number != start.Number { // Ended has come first
			line.close()
		}
	}
	l, err := s.askState(ctx)
	l.Permits = false
	return l, err
}

// oldDeletion returns what a sidecar without Document.Deletion says about its Pod. One without permits
// does not say who has ordered a drain.
func oldDeletion(l sidecarclient.Leadership) election.Deletion {
	switch {
	case l.Retired, l.Draining && (l.Deleted || !l.Permits):
		return election.DeletionCertain
	case l.Draining:
		return election.DeletionPossible
	}
	return election.NotDeleted
}

func (s *Sidecar) openLifeline(ctx context.Context, start Start) (lifeline, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var conn syscall.Conn
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(got httptrace.GotConnInfo) { conn, _ = got.Conn.(syscall.Conn) },
	})
	accepted := make(chan struct{})
	ended := make(chan error, 1)
	go func() {
		path := "/v1/command/running?term=" + url.QueryEscape(start.Term)
		ended <- s.at(s.Control()).KeepOpen(ctx, path, requestTimeout, func() { close(accepted) })
	}()
	select {
	case <-accepted:
		return lifeline{start: start.Number, conn: conn, end: cancel}, nil
	case err := <-ended:
		cancel()
		if e, ok := errors.AsType[*sidecarclient.StatusError](err); ok && e.Code == http.StatusNotFound {
			return lifeline{start: start.Number}, nil
		}
		return lifeline{}, cmp.Or(err, net.ErrClosed)
	}
}

func (line lifeline) close() {
	if line.end != nil {
		line.end()
	}
}

func (s *Sidecar) currentLifeline() lifeline {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lifeline
}

func (s *Sidecar) swapLifeline(line lifeline) (before lifeline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before = s.lifeline
	s.lifeline = line
	return before
}
