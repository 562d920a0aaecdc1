package service

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/sidecar/config"
	"github.com/podlease/podlease/internal/sidecar/history"
	"github.com/podlease/podlease/internal/sidecar/httpapi"
	"github.com/podlease/podlease/pkg/election"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

// A native sidecar releases the lease at once on SIGTERM, because the kubelet has stopped the app.
// When a listener fails, the app still runs, so the sidecar must keep the lease.
func TestASidecarWithAFailedListenerKeepsTheLease(t *testing.T) {
	servers := []*redlocktest.Server{redlocktest.NewServer("1", time.Hour)}
	locker := func(name string) *redlock.Locker {
		l, err := redlock.New(redlocktest.Nodes(servers...), redlock.Options{TTL: time.Minute, Identity: name})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(l.Close)
		return l
	}
	listen := func() net.Listener {
		ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return ln
	}
	s := &sidecar{
		opt: &config.Config{}, log: logr.Discard(),
		metrics: httpapi.NewMetrics(httpapi.Build{}), detector: newLossDetector(time.Second),
		locker: locker("a"), status: listen(), control: listen(), history: history.New("a", time.Second, time.Now()),
	}
	var err error
	s.candidate, err = election.New(s.locker, election.Config{Lock: "x", NativeSidecar: true})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- s.run(t.Context()) }()
	for changed := s.candidate.Changed(); !s.candidate.Leadership().Active(); changed = s.candidate.Changed() {
		<-changed
	}
	_ = s.status.Close()
	if err := <-ended; err == nil {
		t.Error("run returned nil, want the error of the listener")
	}
	if _, err := locker("b").TryAcquire(context.Background(), "x"); !errors.Is(err, redlock.ErrHeld) {
		t.Errorf("TryAcquire by another candidate returned %v, want ErrHeld", err)
	}
}
