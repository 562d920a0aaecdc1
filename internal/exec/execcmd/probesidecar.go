package execcmd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/pod/probe"
)

// sidecarTimeout limits each request of a probe to the sidecar. The kubelet allows a wrapped probe
// one second more than its check, and a slow sidecar must not fail it.
const sidecarTimeout = 200 * time.Millisecond

const probedPath = "/v1/command/probed"

// sidecarHTTP is shared, because the guard would otherwise keep a connection for each report.
var sidecarHTTP = sidecarclient.Direct()

func sidecarAt(address string) sidecarclient.Client {
	return sidecarclient.Client{URL: strings.TrimSuffix(address, "/"), HTTP: sidecarHTTP}
}

// errNoReply means that the sidecar runs, or may run, but has not said what a probe needs to know.
var errNoReply = errors.New("no reply from the sidecar")

// activeFor reports whether the command runs in another container, and for how long. No command runs
// for long without its sidecar. A sidecar that is only slow may be active, so the result is then
// errNoReply.
func (o *ProbeOptions) activeFor(ctx context.Context, within time.Duration) (bool, time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	l, err := sidecarAt(o.roleFrom).Leadership(ctx)
	if err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
		return false, 0, fmt.Errorf("%w: %w", errNoReply, err)
	}
	betweenHooks := l.Active && l.Hook == ""
	return err == nil && betweenHooks, l.AsOf.Sub(l.StateSince.Time), nil
}

// runBesideSidecar probes a container that does not run the command. If the sidecar is slow, the
// probe runs its check first, and then asks the sidecar again. A failed check counts, unless the
// sidecar replies in time that no command runs, or that the command is still starting.
func (o *ProbeOptions) runBesideSidecar(ctx context.Context, p Process) error {
	end := time.Now().Add(o.timeout + 3*o.sidecarTimeout)
	err := o.run(ctx, p, func() (bool, time.Duration, error) { return o.activeFor(ctx, o.sidecarTimeout) })
	if !errors.Is(err, errNoReply) {
		return err
	}
	err = o.check(ctx, p)
	if err == nil {
		return nil
	}
	runs, since, unknown := o.activeFor(ctx, time.Until(end))
	if unknown != nil {
		return err
	}
	if !runs || since < o.grace || o.stillStarts(ctx, since) {
		return nil
	}
	return err
}

// stillStarts reports whether the probe ignores a failure because of --start-limit. If the sidecar
// is only slow, the failure counts, because that sidecar may know of an earlier success.
func (o *ProbeOptions) stillStarts(ctx context.Context, since time.Duration) bool {
	if since >= o.startLimit {
		return false
	}
	err := o.askPassed(ctx, probe.Readiness)
	_, denied := errors.AsType[*sidecarclient.StatusError](err)
	return denied || errors.Is(err, syscall.ECONNREFUSED)
}

// askPassed returns nil if a probe of the container is known to have passed in this term.
func (o *ProbeOptions) askPassed(ctx context.Context, kind probe.Kind) error {
	return o.post(ctx, "/v1/command/started", url.Values{"kind": {string(kind)}})
}

// report sends the result of a check to the sidecar, because the Pod's status does not show whether
// a probe has passed on a standby or on the command. The age of the command is 0 on a standby.
func (o *ProbeOptions) report(ctx context.Context, kind probe.Kind, passed bool, age time.Duration) {
	if o.reportsReadiness() { // after a lost report, a trial only takes longer
		_ = o.post(ctx, probedPath, url.Values{
			"kind": {string(kind)}, "passed": {strconv.FormatBool(passed)}, "age": {age.Truncate(time.Millisecond).String()},
		})
	}
}

func (o *ProbeOptions) post(ctx context.Context, path string, query url.Values) error {
	ctx, cancel := context.WithTimeout(ctx, o.sidecarTimeout)
	defer cancel()
	query.Set("container", o.container)
	_, err := sidecarAt(o.reportTo).Post(ctx, path+"?"+query.Encode())
	return err
}
