package sidecarcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/settings"
	"github.com/podlease/podlease/internal/sidecar/config"
	"github.com/podlease/podlease/internal/sidecar/statusapi"
)

// subcommands are the subcommands. Each sends a request to the running sidecar.
var subcommands = []struct{ name, about string }{
	{"drain", "Ends the sidecar's term, but keeps the lease, and does not contend. Use it in a preStop hook."},
	{"step-down", "Releases the sidecar's lease, and does not contend for the time in --for."},
	{"pause", "Releases the sidecar's lease, and does not contend until resume."},
	{"resume", "Lets the sidecar contend again after drain, step-down or pause."},
	{"stopped", "Reports that the workload has stopped, so that a hand-over does not wait for the stop budget."},
}

func isSubcommand(word string) bool { return slices.Contains(subcommandNames(), word) }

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
	pause      time.Duration
}

const timeoutAllowed = "a duration above 0s and at most 10m, such as 5s"

func newRequest(subcommand string) (*request, *settings.Flags) {
	r, f := &request{subcommand: subcommand}, settings.NewFlags(program+" "+subcommand)
	config.AddControlListen(f, &r.address)
	f.Duration(&r.timeout, 5*time.Second, settings.Flag{
		Name: "timeout", Usage: "how long to wait for the sidecar's reply", Allowed: timeoutAllowed,
	})
	if subcommand == "step-down" {
		f.Duration(&r.pause, statusapi.DefaultPause, settings.Flag{
			Name: "for", Usage: "how long the sidecar does not contend", Allowed: "a duration from 0s to 24h, such as 30s",
		})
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
	if err := config.CheckControlListen(f, r.address); err != nil {
		return err
	}
	if r.timeout <= 0 || r.timeout > 10*time.Minute {
		return f.Reject("timeout", r.timeout.String(), timeoutAllowed)
	}
	if _, err := statusapi.ParsePause(r.pause.String()); err != nil {
		return f.Reject("for", r.pause.String(), err.Error())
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
func (r *request) send(ctx context.Context) (statusapi.Document, error) {
	target := url.URL{Scheme: "http", Host: r.address, Path: "/v1/" + r.subcommand}
	if r.subcommand == "step-down" {
		target.RawQuery = url.Values{"for": {r.pause.String()}}.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), http.NoBody)
	if err != nil {
		return statusapi.Document{}, err
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // this transport uses no proxy
	resp, err := client.Do(req)
	if err != nil {
		return statusapi.Document{}, fmt.Errorf("no reply from the sidecar at %s: %w: "+
			"check that it runs, and that its --control-listen has this address", r.address, statusapi.WithoutURL(err))
	}
	defer resp.Body.Close()
	return readReply(resp)
}

func readReply(resp *http.Response) (statusapi.Document, error) {
	body := json.NewDecoder(io.LimitReader(resp.Body, statusapi.MaxReply))
	if resp.StatusCode == http.StatusAccepted {
		var doc statusapi.Document
		if err := body.Decode(&doc); err != nil {
			return doc, fmt.Errorf("read the reply of the sidecar at %s: %w", resp.Request.URL.Host, err)
		}
		return doc, nil
	}
	var problem struct{ Error string }
	if err := body.Decode(&problem); err != nil || problem.Error == "" {
		return statusapi.Document{}, fmt.Errorf("%s answered %s: check that it is the --control-listen of the sidecar",
			resp.Request.URL.Host, resp.Status)
	}
	if resp.StatusCode == http.StatusConflict {
		return statusapi.Document{}, fmt.Errorf("refused: %s", problem.Error)
	}
	return statusapi.Document{}, fmt.Errorf("the sidecar answered %s: %s", resp.Status, problem.Error)
}

// describe describes the sidecar's state in one line.
func describe(d statusapi.Document) string {
	line := fmt.Sprintf("lock %s: %s is %s", d.Lock, d.Identity, d.Role)
	if d.Reason != "" {
		line += ", " + d.Reason
	}
	return oneLine(line)
}
