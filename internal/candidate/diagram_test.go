package candidate

import (
	"testing"

	"github.com/podlease/podlease/internal/testkit/diagram"
)

func TestDiagramShowsTheTransitions(t *testing.T) {
	var rows []diagram.Transition
	for _, r := range transitions {
		for _, from := range r.from {
			rows = append(rows, diagram.Transition{From: from.String(), To: r.to.String(), When: string(r.when)})
		}
	}
	diagram.Check(t, "../../docs/architecture.md", "candidate state machine", rows)
}
