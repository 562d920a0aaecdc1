// Command mesh is a stand-in for the containers of a service mesh, in the end-to-end tests.
//
//	mesh redirect -d PORTS   redirects the Pod's TCP connections, except inbound ones to PORTS
//	mesh proxy [-strict]     passes them on, and answers rewritten probes
//
// It has the ports, the user ID and the rules of Istio. The proxy ends at once at SIGTERM.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
)

func main() {
	excluded := flag.String("d", "", "inbound ports without a redirect")
	strict := flag.Bool("strict", false, "refuse inbound connections of clients outside the mesh")
	_ = flag.CommandLine.Parse(os.Args[2:]) // exits after an error
	run := func(ctx context.Context) error { return proxy(ctx, *strict) }
	if os.Args[1] == "redirect" {
		run = func(ctx context.Context) error { return redirect(ctx, *excluded) }
	}
	if err := run(context.Background()); err != nil {
		slog.Error("ended", "error", err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

func redirect(ctx context.Context, excluded string) error {
	const fromProxy = " -m owner --uid-owner 1337"
	var rules []string
	for port := range strings.SplitSeq(excluded, ",") {
		rules = append(rules, "PREROUTING -p tcp --dport "+port+" -j RETURN")
	}
	for _, rule := range append(rules,
		"PREROUTING -p tcp -j REDIRECT --to-port "+inboundPort,
		"OUTPUT -o lo -s "+directFrom+" -j RETURN",
		"OUTPUT -o lo ! -d 127.0.0.1 -p tcp"+fromProxy+" -j REDIRECT --to-port "+inboundPort,
		"OUTPUT -o lo -j RETURN",
		"OUTPUT"+fromProxy+" -j RETURN",
		"OUTPUT -p tcp -j REDIRECT --to-port "+outboundPort,
	) {
		out, err := exec.CommandContext(ctx, "/iptables", strings.Fields("-t nat -A "+rule)...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("add the rule %s: %w: %s", rule, err, out)
		}
	}
	return nil
}
