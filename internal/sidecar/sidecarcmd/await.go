package sidecarcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/sidecar/config"
)

const (
	awaitCommand = "await"
	awaitAbout   = "Waits until the sidecar answers, and then up to 2 s until it reaches a quorum. " +
		"Use it in a postStart hook."

	// quorumWait lets a sidecar with ineligible nodes exit before the kubelet starts the app. Nodes that
	// are down delay the app only for this long.
	quorumWait    = 2 * time.Second
	awaitInterval = 20 * time.Millisecond
)

// await replaces a startup probe, which the kubelet runs only once a second.
func await(ctx context.Context, args, env []string, stdout io.Writer) error {
	var address string
	f := settings.NewFlags(program + " " + awaitCommand)
	config.AddListen(f, &address)
	switch err := f.Parse(args, env); {
	case errors.Is(err, settings.ErrHelp):
		fmt.Fprintf(stdout, "Usage: %s %s [flags]\n\n%s\n\nFlags:\n", program, awaitCommand, awaitAbout)
		f.WriteHelp(stdout)
		return nil
	case err != nil:
		return err
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return f.Reject("listen", address, "host:port or :port")
	}
	direct := sidecarclient.Direct()
	defer direct.CloseIdleConnections()
	client := sidecarclient.Client{URL: "http://" + net.JoinHostPort(cmp.Or(host, "127.0.0.1"), port), HTTP: direct}
	if err := awaitQuorum(ctx, client); err != nil {
		return fmt.Errorf("%s: no reply from the sidecar at %s: %w: read its log", awaitCommand, address, err)
	}
	return nil
}

func awaitQuorum(ctx context.Context, client sidecarclient.Client) error {
	ctx, cancel := context.WithTimeout(ctx, timing.SidecarStart)
	defer cancel()
	var firstReply time.Time
	for {
		checks, err := client.Readiness(ctx)
		if err == nil && firstReply.IsZero() {
			firstReply = time.Now()
		}
		if err == nil && (checks.OK || time.Since(firstReply) >= quorumWait) {
			return nil
		}
		select {
		case <-ctx.Done():
			return cmp.Or(err, ctx.Err())
		case <-time.After(awaitInterval):
		}
	}
}
