package injection

import (
	"regexp"
	"slices"

	"github.com/podlease/podlease/internal/admission/podplan"
)

// apacheProgram finds Apache's httpd in a word of a command, which may be a shell's script. It also
// knows the programs that start httpd in the images of Docker, Red Hat and Bitnami.
var apacheProgram = regexp.MustCompile(
	`(^|[\s/;&|('"])((apache2|httpd)(-foreground)?|apache2?ctl|run-httpd|apache/run\.sh)($|[\s;&|)'"])`)

// portsViaLoopback names the forwarded ports at which the app must see two different addresses. Apache's
// "Require local" admits a client that has the server's address, as each client of the forwarder would.
//
// This must not hold for other programs: RabbitMQ, for one, trusts a client if the server's address is
// on loopback. In a mesh, the connection could pass the proxy, which has its own rules for loopback.
func (i *injector) portsViaLoopback() (names []string) {
	if i.App == nil || i.redirect.container != "" {
		return nil
	}
	if !slices.ContainsFunc(slices.Concat(i.App.Command, i.App.Args), apacheProgram.MatchString) {
		return nil
	}
	for _, r := range i.Routes {
		if c, _ := podplan.NamedPort(i.Pod, r.Name); c.Name == i.App.Name {
			names = append(names, r.Name)
		}
	}
	return names
}
