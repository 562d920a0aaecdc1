//go:build unix

package guard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// Control returns the address of the control endpoints that the guard uses.
func (s *Sidecar) Control() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.control
}

// findControl moves to the control address that the sidecar names in l, if that sidecar does not
// answer at the present one. Only Follow calls it, and only while no command runs.
func (s *Sidecar) findControl(ctx context.Context, l sidecarclient.Leadership) {
	named, err := netip.ParseAddrPort(l.Control)
	if err != nil || !named.Addr().IsLoopback() || named == s.checked {
		return
	}
	present := s.Control()
	other := "http://" + named.String()
	if present == other || s.answersAt(ctx, present, l.Document) {
		s.checked = named
		return
	}
	if !s.answersAt(ctx, other, l.Document) {
		return
	}
	s.Log.Info("the sidecar does not answer at --sidecar-control: podlease exec uses the address that it names",
		"given", present, "address", other)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checked = named
	s.control = other
	s.disconnect()
}

// answersAt reports whether the sidecar of this document has its control endpoints at an address.
func (s *Sidecar) answersAt(ctx context.Context, address string, want sidecarclient.Document) bool {
	got, err := s.heartbeat(ctx, address)
	return err == nil && got.Lock == want.Lock && got.Identity == want.Identity
}

// controlError names the address and its flag, unless the sidecar has explained the error.
func (s *Sidecar) controlError(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*sidecarclient.StatusError](err); ok && e.Reason != "" && e.Code != http.StatusNotFound {
		return fmt.Errorf("the sidecar answered: %s", e.Reason)
	}
	return fmt.Errorf("the sidecar's control address %s: %w: if the address is wrong, set --sidecar-control",
		s.Control(), err)
}
