package sidecarcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/sidecar/config"
	"github.com/podlease/podlease/internal/sidecar/httpapi"
)

// subcommands are the subcommands. Each sends a request to the running sidecar.
var subcommands = []struct{ name, about string }{
	{"retire", "Keeps the sidecar's term until SIGTERM, and begins no new one. Use it in a preStop hook."},
	{"drain", "Ends the sidecar's term, but keeps the lease, and does not contend. Use it in a preStop hook."},
	{"step-down", "Releases the sidecar's lease, and does not contend for the time in --for."},
	{"pause", "Releases the sidecar's lease, and does not contend until resume."},
	{"resume", "Lets the sidecar contend again after retire, drain, step-down or pause."},
	{"stopped", "Reports that the workload has stopped, so that a hand-over does not wait for the stop budget."},
}

// isRequest reports whether a subcommand sends one request to a running sidecar. await does more.
func isRequest(word string) bool { return slices.Contains(subcommandNames(), word) }

func subcommandNames() []string {
	names := make([]string, 0, len(subcommands))
	for _, v := range subcommands {
		names = append(names, v.name)
	}
	return names
}

// request is a request to the running sidecar.
type request struct {
	subcommand string
	address    string
	timeout    time.Duration
	rest       time.Duration
	retire     bool
	hook       bool // see sidecarclient.HookHeader
}

const timeoutAllowed = "a duration above 0s and at most 10m, such as 5s"

func newRequest(subcommand string) (*request, *settings.Flags) {
	r := &request{subcommand: subcommand}
	f := settings.NewFlags(program + " " + subcommand)
	config.AddControlListen(f, &r.address)
	f.Duration(&r.timeout, 5*time.Second, settings.Flag{
		Name: "timeout", Usage: "how long to wait for the sidecar's reply", Allowed: timeoutAllowed,
	})
	if subcommand == "step-down" {
		f.Duration(&r.rest, httpapi.DefaultRest, settings.Flag{
			Name: "for", Usage: "how long the sidecar does not contend", Allowed: "a duration from 0s to 24h, such as 30s",
		})
	}
	if subcommand == "pause" {
		f.Bool(&r.retire, false, settings.Flag{Name: "retire", Usage: "retire first, because the Pod is being deleted"})
	}
	return r, f
}

// askSidecar runs a subcommand. Exec hooks need it, because the image has neither a shell nor curl.
func askSidecar(ctx context.Context, subcommand string, args, env []string, stdout io.Writer) error {
	r, f := newRequest(subcommand)
	err := r.parse(f, args, env)
	switch {
	case errors.Is(err, settings.ErrHelp):
		writeSubcommandHelp(stdout, subcommand, f)
		return nil
	case err != nil:
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	if r.retire { // the next request reports a sidecar that does not answer
		_, _ = (&request{subcommand: "retire", address: r.address, hook: r.hook}).send(ctx)
	}
	doc, err := r.send(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", subcommand, err)
	}
	_, err = fmt.Fprintln(stdout, describe(doc))
	return err
}

func (r *request) parse(f *settings.Flags, args, env []string) error {
	if err := f.Parse(args, env); err != nil {
		return err
	}
	r.hook = f.Env(settings.Variable("injected")) == "true"
	if err := config.CheckControlListen(f, r.address); err != nil {
		return err
	}
	if r.timeout <= 0 || r.timeout > 10*time.Minute {
		return f.Reject("timeout", r.timeout.String(), timeoutAllowed)
	}
	if _, err := httpapi.ParseRest(r.rest.String()); err != nil {
		return f.Reject("for", r.rest.String(), err.Error())
	}
	return nil
}

func writeSubcommandHelp(w io.Writer, subcommand string, f *settings.Flags) {
	for _, v := range subcommands {
		if v.name == subcommand {
			fmt.Fprintf(w, "Usage: %s %s [flags]\n\n%s\n\nFlags:\n", program, subcommand, v.about)
		}
	}
	f.WriteHelp(w)
}

// send sends the request and returns the sidecar's new state.
func (r *request) send(ctx context.Context) (sidecarclient.Document, error) {
	path := "/v1/" + r.subcommand
	if r.subcommand == "step-down" {
		path += "?" + url.Values{"for": {r.rest.String()}}.Encode()
	}
	direct := sidecarclient.Direct()
	defer direct.CloseIdleConnections()
	doc, err := sidecarclient.Client{URL: "http://" + r.address, HTTP: direct, Hook: r.hook}.Post(ctx, path)
	if status, ok := errors.AsType[*sidecarclient.StatusError](err); ok && status.Reason != "" {
		return doc, fmt.Errorf("refused: %s", status.Reason)
	}
	if err != nil {
		return doc, fmt.Errorf("no reply from the sidecar at %s: %w: "+
			"check that it runs, and that its --control-listen has this address", r.address, err)
	}
	return doc, nil
}

// describe describes the sidecar's state in one line.
func describe(d sidecarclient.Document) string {
	line := fmt.Sprintf("lock %s: %s is %s", d.Lock, d.Identity, d.Role)
	if d.Reason != "" {
		line += ", " + d.Reason
	}
	return oneLine(line)
}
