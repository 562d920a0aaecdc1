//go:build unix

package guard

import (
	"context"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// Reporter sends the keeper's reports to the sidecar, on one start of a command. The zero value
// reports nothing.
type Reporter struct {
	Control string // the sidecar's control address
	Program string // see sidecarclient.CommandHeader
	Start   uint64
	Killed  bool // the processes have got SIGKILL
	// HTTP sends the reports. If it is nil, each one has a connection of its own.
	HTTP sidecarclient.Doer
}

// Lives reports that a process of the command lives. After a lost report, the sidecar may let the
// lease go a TTL after the last one.
func (r Reporter) Lives(ctx context.Context) { r.post(ctx, "/v1/command/running") }

// Gone confirms that all processes are gone. After a lost report, a hand-over only takes longer.
func (r Reporter) Gone(ctx context.Context) { r.post(ctx, "/v1/command/running?gone=true") }

func (r Reporter) post(ctx context.Context, path string) {
	if r.Control == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if r.HTTP == nil {
		direct := sidecarclient.Direct()
		defer direct.CloseIdleConnections()
		r.HTTP = direct
	}
	client := sidecarclient.Client{URL: r.Control, HTTP: r.HTTP, Command: r.Program, Start: r.Start, Killed: r.Killed}
	_, _ = client.Post(ctx, path)
}
