package election_test

import (
	"testing"

	"github.com/podlease/podlease/pkg/election"
)

func TestADeprecatedConfigStillElects(t *testing.T) {
	bubble(t, func(w *world) {
		c := w.run("", func(cfg *election.Config) { cfg.Identity, cfg.Priority = "a", election.MaxPriority })
		c.wantActive()
		if l := c.Leadership(); l.Identity != "a" || l.Holder != "a" {
			w.t.Errorf("identity %q and holder %q, want a from the Config", l.Identity, l.Holder)
		}
	})
}
