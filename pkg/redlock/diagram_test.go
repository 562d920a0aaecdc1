package redlock

import (
	"testing"

	"github.com/podlease/podlease/internal/testkit/diagram"
)

func TestDiagramShowsTheTransitions(t *testing.T) {
	var rows []diagram.Transition
	for _, r := range transitions {
		rows = append(rows, diagram.Transition{From: r.from.String(), To: r.to.String(), When: string(r.when)})
	}
	diagram.Check(t, "../../docs/architecture.md", "lock state machine", rows)
}
