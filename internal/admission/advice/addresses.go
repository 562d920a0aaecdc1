package advice

import (
	"fmt"
	"slices"

	"github.com/podlease/podlease/internal/admission/podplan"
)

// This file is about the clients whose addresses the forwarder replaces by a Pod's.

// hiddenClients finds a Service that keeps the addresses of its clients. At the app's own number, only the
// clients of a standby pass the forwarder.
func (w Workload) hiddenClients(c Cluster) (out []podplan.Finding) {
	links := w.Links(c)
	hidden := slices.DeleteFunc(slices.Clone(links), func(l Link) bool {
		passesStandby := l.Route != nil && l.Sharing.Tried() && l.Standby != NotReached
		passesForwarder := l.AtForwarder || passesStandby
		return !l.keepsAddresses() || !passesForwarder
	})
	if len(hidden) == 0 {
		return nil
	}

	worker := remedy{Text: ", and " + selectRole(c), Cost: handOverGap}
	reliesOnForwarder := func(l Link) bool { return l.Service != hidden[0].Service && l.needsRoleInWorker() }
	if slices.ContainsFunc(links, reliesOnForwarder) {
		worker.Text += inEachService
	}
	remedies := w.withoutForwarder(w.keepClients(hidden, links, c), worker)

	for _, l := range hidden {
		name := servicePrefix + l.Service.Name
		out = append(out, podplan.Finding{
			Problem: fmt.Sprintf("Service %s has externalTrafficPolicy: Local, but the forwarder gives its clients a Pod's "+
				"address, so the app's address rules could admit each client", l.Service.Name),
			Remedies: append(remedies, accepting(name)), Subject: name, CuredByService: true,
		})
	}
	return out
}

// hiddenClientsOfHost is [Workload.hiddenClients] for a hostPort, which moves to the forwarder with its port.
func (w Workload) hiddenClientsOfHost(c Cluster) (out []podplan.Finding) {
	numbers := w.forwardedHostPorts()
	if len(numbers) == 0 {
		return nil
	}

	links := w.Links(c)
	worker := remedy{Cost: "only the active Pod's machine serves that port"}
	if slices.ContainsFunc(links, Link.needsRoleInWorker) {
		worker.Text = ", and " + selectRole(c) + inEachService
	}
	remedies := w.withoutForwarder(w.keepClients(nil, links, c), worker)

	for _, number := range numbers {
		name := hostPortName(number)
		out = append(out, about(name, false, foundWith(append(remedies, accepting(name)),
			"hostPort %d keeps the addresses of its clients, but the forwarder gives them a private address, "+
				"so the app's address rules could admit each client", number))...)
	}
	return sparingRollbacks(out)
}

const inEachService = ", and do the same for each other Service"

// withoutForwarder returns the better remedies, and then the mode worker. worker has what that mode also needs.
func (w Workload) withoutForwarder(better []remedy, worker remedy) []remedy {
	worker.Text = "use the mode worker" + w.unlisted() + worker.Text
	remedies := append(slices.Clip(better), worker)
	remedies[0].Text = "in place of the forwarder, " + remedies[0].Text
	return slices.Clip(remedies)
}

// needsRoleInWorker reports whether the link may have clients that only the forwarder keeps from a standby.
// Without the forwarder, the app's prometheus.io/port counts as a port for clients.
func (l Link) needsRoleInWorker() bool {
	return l.Route != nil && l.Standby != NotReached || l.Standby == Scrape && l.Guessed
}

func (w Workload) forwardedHostPorts() (numbers []int32) {
	for _, r := range w.Routes {
		if _, port := podplan.NamedPort(w.Pod, r.Name); port.HostPort != 0 {
			numbers = append(numbers, port.HostPort)
		}
	}
	return numbers
}
